"""Appends the valid orders of a file to the silver table, which gains the file's new columns."""

import sys

from delta import configure_spark_with_delta_pip
from pyspark.sql import SparkSession
from pyspark.sql.functions import col, to_timestamp

root, file = sys.argv[1:]
builder = (
    SparkSession.builder.appName("append")
    .config("spark.sql.extensions", "io.delta.sql.DeltaSparkSessionExtension")
    .config("spark.sql.catalog.spark_catalog", "org.apache.spark.sql.delta.catalog.DeltaCatalog")
)
spark = configure_spark_with_delta_pip(builder).getOrCreate()

orders = spark.read.json(file).filter(col("quantity") > 0).dropDuplicates(["id"])
orders = orders.withColumn("ordered_at", to_timestamp("ordered_at"))
orders.write.format("delta").mode("append").option("mergeSchema", "true").save(f"{root}/silver/orders")
spark.stop()
