"""Gives the gold table a name in the catalog, and reads it by that name."""

import sys

from pyspark.sql import SparkSession

root = sys.argv[1]
spark = SparkSession.builder.enableHiveSupport().getOrCreate()

spark.sql("CREATE DATABASE IF NOT EXISTS reports")
spark.sql(f"CREATE TABLE IF NOT EXISTS reports.revenue USING DELTA LOCATION '{root}/gold/revenue'")
spark.table("reports.revenue").orderBy("day").show()
