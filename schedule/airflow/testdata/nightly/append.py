"""Appends five rows to the Delta table $TABLE."""
import os

from pyspark.sql import SparkSession

SparkSession.builder.getOrCreate().range(5).write.format("delta").mode("append").save(os.environ["TABLE"])
