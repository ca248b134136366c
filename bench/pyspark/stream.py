"""The stream of examples/pyspark/totals.py, which ends when it has read the topic."""

import sys

from pyspark.sql import SparkSession
from pyspark.sql.functions import col, from_json, sum, window

spark = SparkSession.builder.getOrCreate()
schema = "timestamp timestamp, category string, price long"
source = {"kafka.bootstrap.servers": sys.argv[1], "subscribe": "checkout_events", "startingOffsets": "earliest"}
events = spark.readStream.format("kafka").options(**source).load()
sales = events.select(from_json(col("value").cast("string"), schema).alias("e")).select("e.*")
totals = sales.groupBy(window("timestamp", "1 minute"), "category").agg(sum("price").alias("total"))
query = totals.writeStream.outputMode("update").format("console").start(truncate=False, numRows=100)
query.processAllAvailable()
query.stop()
spark.stop()
