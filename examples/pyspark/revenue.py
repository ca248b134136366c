"""Replaces the gold table of daily revenue by what the silver table has now."""

import sys

from pyspark.sql import SparkSession
from pyspark.sql import functions as F

root = sys.argv[1]
spark = SparkSession.builder.appName("revenue").getOrCreate()

orders = spark.read.format("delta").load(f"{root}/silver/orders")
daily = orders.groupBy(F.to_date("ordered_at").alias("day")).agg(
    F.count("*").alias("orders"), F.sum(orders.price * orders.quantity).alias("revenue")
)
daily.write.format("delta").mode("overwrite").save(f"{root}/gold/revenue")
