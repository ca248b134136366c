"""Prints the revenue of each category and minute whenever it changes."""

from pyspark.sql import SparkSession
from pyspark.sql.functions import col, from_json, sum, window
from pyspark.sql.types import StructType

spark = SparkSession.builder.appName("totals").master("local[*]").getOrCreate()
spark.sparkContext.setLogLevel("WARN")
schema = StructType().add("timestamp", "timestamp").add("category", "string").add("price", "double")

events = spark.readStream.format("kafka").option("subscribe", "checkout_events").load(startingOffsets="earliest")
sales = events.select(from_json(col("value").cast("string"), schema).alias("e")).select("e.*")
totals = sales.groupBy(window("timestamp", "1 minute"), "category").agg(sum("price").alias("total"))
totals.writeStream.outputMode("update").format("console").start().awaitTermination()
