# mypy: allow-untyped-decorators
"""A DataFrame is fixed when it is defined. Each script asserts what Spark 4.2 gives, and a long test runs it there."""

import re
import subprocess
import sys
from pathlib import Path

import pytest
from harness import PATIENCE, ROOT, Weir

START = """
import os
from pyspark.sql import SparkSession, Window, functions as F
from pyspark.sql.types import StructType
builder = SparkSession.builder
if jars := os.environ.get("WEIR_SPARK_JARS"):
    builder = builder.master("local[1]").config(map={
        "spark.jars": jars, "spark.ui.enabled": "false", "spark.sql.shuffle.partitions": "1",
        "spark.driver.host": "127.0.0.1", "spark.driver.bindAddress": "127.0.0.1",
        "spark.databricks.delta.snapshotPartitions": "1",
        "spark.sql.extensions": "io.delta.sql.DeltaSparkSessionExtension",
        "spark.sql.catalog.spark_catalog": "org.apache.spark.sql.delta.catalog.DeltaCatalog"})
spark = builder.getOrCreate()
def rows(frame):
    return sorted((tuple(row) for row in frame.collect()), key=repr)
def check(frame, *right):
    assert rows(frame) == list(right), rows(frame)
"""

ARGUMENTS = """
sales = spark.createDataFrame([("a", 1, None), ("a", 2, 5), ("b", 3, None)], "shop string, n int, tip int")
names, fills, swaps, shops = ["shop"], {"tip": 0}, {"a": "x"}, ["a"]
shape = StructType().add("n", "long")
open("notes.csv", "w").write("head\\nbody\\n")
reader = spark.read.option("header", True)
made = [
    (sales.dropDuplicates(names).select("shop"), [("a",), ("b",)]),
    (sales.dropna(subset=names).select("n"), [(1,), (2,), (3,)]),
    (sales.fillna(fills).select("tip"), [(0,), (0,), (5,)]),
    (sales.replace(swaps, subset=names).select("shop"), [("b",), ("x",), ("x",)]),
    (sales.groupBy().pivot("shop", shops).sum("n"), [(3,)]),
    (sales.select(F.count("*").over(Window.partitionBy(names))), [(1,), (2,), (2,)]),
    (sales.unpivot(names, ["n"], "k", "v").select("shop", "v"), [("a", 1), ("a", 2), ("b", 3)]),
    (sales.to(shape), [(1,), (2,), (3,)]),
    (reader.csv("notes.csv"), [("body",)]),
]
grouped = sales.groupBy(names)
names.append("tip"), shops.append("b"), fills.update(tip=9), swaps.update(a="y"), shape.add("shop", "string")
reader.option("header", False)
for frame, right in made:
    check(frame, *right)
check(grouped.count(), ("a", 2), ("b", 1))
if not jars:  # The environment of real Spark has no pandas.
    import pandas
    source = pandas.DataFrame({"n": [1, 2]})
    copied = spark.createDataFrame(source)
    source.loc[0, "n"] = 7
    check(copied, (1,), (2,))
"""

FUNCTIONS = """
zero, step = spark.range(1), [1]
add = F.udf(lambda x: x + step[0], "long")
step[0] = 2
first = zero.select(add("id"))
step[0] = 3
second, third = zero.select(add("id")), zero.select(add.asNondeterministic()("id"))
step[0] = 4
named = spark.udf.register("f", lambda x: x + step[0], "long")
step[0] = 5
early = [zero.selectExpr("f(id)"), spark.sql("SELECT f(0L)"), zero.select(named("id"))]
early.append(zero.select(F.call_udf("f", "id")))
early[0].createOrReplaceTempView("of_frame")
spark.sql("CREATE OR REPLACE TEMPORARY VIEW of_text AS SELECT f(0L) AS x")
spark.udf.register("f", lambda x: x + 100, "long")
check(first, (2,)), check(second, (2,)), check(third, (3,))
for frame in *early, spark.table("of_frame"):
    check(frame, (4,))
check(spark.table("of_text"), (100,))
assert [frame.columns for frame in early[:2]] == [["f(id)"], ["f(0)"]]
"""

DATABASES = """
from delta.tables import DeltaTable
for number, name in enumerate(["east", "west"]):
    spark.sql(f"CREATE DATABASE {name}")
    spark.sql(f"CREATE TABLE {name}.stock USING delta AS SELECT {number} AS n")
spark.sql("USE east")
table = DeltaTable.forName(spark, "stock")
made = [spark.table("stock"), spark.read.option("versionAsOf", 0).table("stock"), table.toDF()]
made.append(spark.range(2).where("id IN (SELECT n FROM stock)"))
spark.catalog.setCurrentDatabase("west")
for frame in made:
    check(frame, (0,))
later = spark.table("stock")
later.selectExpr("n + 10 AS n").createOrReplaceTempView("stock")
check(later, (1,)), check(spark.table("stock"), (11,))
table.delete()
check(spark.table("east.stock")), check(spark.table("west.stock"), (1,))
"""

SETTINGS = """
ZONE, ANSI = "spark.sql.session.timeZone", "spark.sql.ansi.enabled"
spark.conf.set(ZONE, "UTC")
base, hour = spark.createDataFrame([(0, "x")], "s long, word string"), F.hour(F.timestamp_seconds("s"))
utc, text = base.withColumn("a", hour), spark.sql("SELECT hour(timestamp_seconds(0))")
cached, pivoted = utc.select("a").cache(), base.withColumn("h", hour).groupBy().pivot("h").count()
kept = base.where(hour == 0).select("s")
utc.createOrReplaceTempView("of_frame")
spark.sql("CREATE OR REPLACE TEMPORARY VIEW of_text AS SELECT hour(timestamp_seconds(0)) AS h")
spark.sql("SET TIME ZONE 'Asia/Tokyo'")
both = utc.withColumn("b", hour)
check(both.select("a", "b"), (0, 9))
for frame in text, cached, kept, spark.sql("SELECT a FROM of_frame"), spark.table("of_text"):
    check(frame, (0,))
assert pivoted.columns == ["0"], pivoted.columns
tokyo = base.select("s", hour.alias("c")).sort("c")
spark.conf.set(ZONE, "UTC")
check(both.join(tokyo, "s").select("a", "b", "c", hour), (0, 9, 9, 0))

strict = base.select(F.col("word").cast("int"))
spark.conf.set(ANSI, False)
lenient = base.select(F.col("word").cast("int"), F.expr("1 / s"))
try:
    raise AssertionError(strict.collect())
except Exception as error:
    assert "CAST_INVALID_INPUT" in str(error), error
spark.conf.set(ANSI, True)
check(lenient, (None, None))
"""

RANDOM = """
numbers, key = spark.range(60), F.expr("uuid()")
numbers.createOrReplaceTempView("numbers")
numbers.select("id", key.alias("u")).createOrReplaceTempView("of_frame")
spark.sql("CREATE OR REPLACE TEMPORARY VIEW of_text AS SELECT uuid() AS u FROM numbers")
spark.sql("CREATE VIEW stored AS SELECT uuid() AS u")
for make in [
    lambda: numbers.select("id", key),
    lambda: numbers.selectExpr("rand()", "randn()", "shuffle(sequence(1, 9))", "uniform(0, 99)", "randstr(9)"),
    lambda: numbers.select(F.call_function("uuid")),
    lambda: numbers.where("rand() < 0.5"),
    lambda: numbers.groupBy(F.expr("floor(rand() * 9)")).count(),
    lambda: numbers.orderBy(F.expr("rand()")).limit(9),
    lambda: numbers.select(F.expr("(SELECT uuid())")),
    lambda: spark.sql("SELECT id, uuid() FROM numbers"),
    lambda: spark.sql("SELECT id, NULL, INTERVAL 1 DAY, id FROM numbers WHERE rand() < 0.5"),
    lambda: spark.sql("SELECT id % 7, uuid() FROM numbers a JOIN numbers b USING (id) GROUP BY 1"),
    lambda: spark.table("of_text"),
    lambda: spark.table("stored"),
]:
    frame = make()
    first = rows(frame)
    frame.createOrReplaceTempView("again")
    spark.catalog.clearCache()
    assert first == rows(frame.where("true")) == rows(spark.sql("SELECT * FROM again")), frame
    assert first != rows(make()), frame
    assert not frame.storageLevel.useDisk
sample = spark.sql("SELECT * FROM numbers TABLESAMPLE (50 PERCENT)")  # Spark may draw anew for a derived DataFrame.
assert rows(sample) == rows(sample)
assert rows(spark.table("of_frame")) == rows(spark.sql("SELECT * FROM of_frame"))
assert len({value for row in rows(numbers.select(key.alias("a"), key.alias("b"))) for value in row}) == 120
assert numbers.selectExpr("rand()", "randn() + 1", "randstr(3)").columns == ["rand()", "(randn() + 1)", "randstr(3)"]
assert spark.sql("SELECT rand(), uuid()").columns == ["rand()", "uuid()"]
check(spark.range(1).selectExpr("round(rand(7), 3)"), *rows(spark.range(1).select(F.round(F.rand(7), 3))))
"""

SCRIPTS = {"arguments": ARGUMENTS, "functions": FUNCTIONS, "databases": DATABASES, "settings": SETTINGS}
SCRIPTS["random"] = RANDOM


@pytest.mark.parametrize("name", SCRIPTS)
def test_in_weir(weir: Weir, name: str) -> None:
    (weir.folder / "job.py").write_text(START + SCRIPTS[name])
    weir.run("run", "job.py")


@pytest.mark.long
def test_in_spark(tmp_path: Path, env: dict[str, str]) -> None:
    (tmp_path / "job.py").write_text(START + "".join(SCRIPTS.values()))
    command: list[str | Path] = [ROOT / "deploy/real/spark.sh", "run", "job.py"]
    env = env | {"PYSPARK_PYTHON": sys.executable}
    subprocess.run(command, cwd=tmp_path, env=env, timeout=3 * PATIENCE, check=True)


def test_stored_random_values_follow_other_writers(weir: Weir) -> None:
    weir.run("sql", "CREATE TABLE t AS SELECT 1 AS n")
    with weir.session() as spark:
        keyed = spark.sql("SELECT n, uuid() FROM t GROUP BY n")
        assert keyed.collect() == keyed.limit(9).cache().collect()
        weir.run("sql", "INSERT INTO t VALUES (2)")
        assert sorted(row.n for row in keyed.collect()) == [1, 2]


def test_the_hint_for_settings(weir: Weir) -> None:
    query = "SELECT /*+ SESSION_SETTINGS('{}' = 'Asia/Tokyo') */ hour(timestamp_seconds(0)) AS h"
    command = "sql", "--dialect", "spark", "-o", "csv"
    assert weir.run(*command, query.format("spark.sql.session.timeZone")).split() == ["h", "9"]
    assert "takes only" in weir.run(*command, query.format("zone"), fails=True)


def test_a_changed_sql_function_or_variable_is_named(weir: Weir) -> None:
    script = """
spark.sql("CREATE TEMPORARY FUNCTION plus(x INT) RETURNS INT RETURN x + 1")
spark.sql("DECLARE VARIABLE changed INT DEFAULT 1"), spark.sql("DECLARE VARIABLE steady INT DEFAULT 1")
spark.sql("SET VAR steady = 2")
frames = [spark.sql("SELECT plus(1)"), spark.sql("SELECT changed"), spark.sql("SELECT steady")]
spark.sql("CREATE OR REPLACE TEMPORARY FUNCTION plus(x INT) RETURNS INT RETURN x + 2")
spark.sql("SET VAR changed = 2")
for frame in frames:
    frame.collect()
"""
    (weir.folder / "job.py").write_text(START + script)
    with weir.start("run", "job.py") as job:
        assert job.popen.wait(PATIENCE) == 0
        assert re.findall(r"variable (\w+) has changed", job.output()) == ["plus", "changed"]
