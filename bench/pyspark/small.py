"""Reads a Delta table, groups it and overwrites another."""

import sys

from pyspark.sql import SparkSession
from pyspark.sql.functions import sum

source, target = sys.argv[1:]
spark = SparkSession.builder.getOrCreate()
totals = spark.read.format("delta").load(source).groupBy("category").agg(sum("price").alias("total"))
totals.write.format("delta").mode("overwrite").save(target)
spark.read.format("delta").load(target).show()
spark.stop()
