# mypy: allow-untyped-decorators
"""The views of examples/retail/project/sql/sales.sql."""

from pyspark import pipelines as dp
from pyspark.sql import Column, DataFrame, SparkSession
from pyspark.sql import functions as F

spark = SparkSession.active()
LINE = """household_id BIGINT, store_id BIGINT, basket_id BIGINT, product_id BIGINT, department STRING, category STRING,
    quantity BIGINT, amount DECIMAL(12,2), discount DECIMAL(12,2), `at` TIMESTAMP"""


@dp.table(name="bronze.checkout_events")
def checkout_events() -> DataFrame:
    records = spark.readStream.format("kafka").option("subscribe", "checkout_events").load()
    lines = records.withColumn("line", F.from_json(F.col("value").cast("string"), LINE))
    return lines.select("line.*", "topic", "partition", "offset")


def or_unknown(name: str) -> Column:
    return F.coalesce(F.nullif(F.lower(name), F.lit("")), F.lit("unknown")).alias(name)


@dp.materialized_view(name="silver.sales")
def sales() -> DataFrame:
    lines = spark.read.table("bronze.checkout_events").withColumn("day", F.col("at").cast("date"))
    kept = ["household_id", "basket_id", "product_id", "quantity", "amount", "day"]
    return lines.select(*kept, or_unknown("department"), or_unknown("category"))


@dp.materialized_view(name="gold.daily_revenue")
def daily_revenue() -> DataFrame:
    by_day = spark.read.table("silver.sales").groupBy("day", "category")
    return by_day.agg(F.sum("quantity").alias("quantity"), F.sum("amount").alias("revenue"))


@dp.materialized_view(name="gold.departments")
def departments() -> DataFrame:
    by_department = spark.read.table("silver.sales").groupBy("department")
    households = F.count_distinct("household_id").alias("households")
    return by_department.agg(households, F.count("*").alias("lines"), F.sum("amount").alias("revenue"))
