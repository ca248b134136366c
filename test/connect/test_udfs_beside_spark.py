# mypy: allow-untyped-decorators
"""UDFs and some functions give the same columns and rows as in real Spark, or fail in both."""

import datetime
import decimal
import itertools
import uuid
from collections.abc import Iterator
from typing import Any

import numpy as np
import pandas as pd
import pyarrow as pa
from pyspark import errors
from pyspark.sql import Row, Window
from pyspark.sql import functions as F
from pyspark.sql.connect.session import SparkSession

Cases = Iterator[tuple[str, Any]]
DAY, NOON = datetime.date(2026, 7, 1), datetime.datetime(2026, 7, 1, 12)
NUMBERS = [True, 7, 300, 2**31, 1.5, float("nan"), decimal.Decimal("1.255")]
VALUES = [None, *NUMBERS, "7", b"ab", [1, None], (1, 2.5), {"a": 1}]

# The results of a UDF by its declared type, without and with Arrow. Each list is one query.
PLAIN_RESULTS: list[tuple[str, list[Any]]] = [
    *(
        (t, VALUES)
        for t in "boolean byte int long float double decimal(20,2) binary array<int> map<string,int>".split()
    ),
    ("string", [*NUMBERS, 1e7, 1.25e-5, -0.0, float("-inf"), 2**70, decimal.Decimal("1E+3"), decimal.Decimal("1E-9")]),
    ("string", [["a", None, True, 1.0], [], [[1]]]),
    ("decimal(3,1)", [decimal.Decimal(1000)]),
    ("double", [np.float64(1)]),
    ("date", [DAY, NOON]),
    ("date", ["2026-07-01"]),
    ("timestamp", [NOON, NOON.replace(tzinfo=datetime.timezone.max)]),
    ("timestamp_ntz", [NOON]),
    ("a int, b string", [(1, 2), ["x", "y"], {"b": "y"}, Row(b=1, a=2), None]),
    ("a int, b string", [(1,)]),
]
ARROW_RESULTS: list[tuple[str, list[Any]]] = [
    ("string", [*VALUES, DAY, NOON]),
    ("double", [7, np.float32(1.5), float("nan"), None]),
    ("int", [1.5, np.int64(3)]),
    ("int", ["7"]),
    ("int", [2**31]),
    ("decimal(20,2)", [decimal.Decimal("1.25"), decimal.Decimal("NaN")]),
    ("decimal(20,2)", [decimal.Decimal("1.255"), decimal.Decimal("1.245")]),
    ("date", [DAY, NOON]),
    ("timestamp", [NOON]),
    ("array<string>", [[1, None], []]),
    ("map<string,array<int>>", [{"a": [1]}, {}, None]),
    ("a int, b string", [(1, 2), {"b": "y"}, Row(b=1, a=2), None]),
]
ARGUMENTS = """true; 1Y; 1; 1L; 1.1F; 1.1D; 1.10; 'é'; X'ff'; DATE'2026-07-01'; TIMESTAMP'2026-07-01 12:00';
TIMESTAMP_NTZ'2026-07-01 12:00'; INTERVAL 90 MINUTES; array(1, NULL); map('a', 1);
named_struct('a', 1, 'b', array('x'));
array(named_struct('t', TIMESTAMP'2026-07-01 12:00')); NULL""".split(";")


def conversions(spark: SparkSession) -> Cases:
    for arrow, results in (False, PLAIN_RESULTS), (True, ARROW_RESULTS):
        for declared, values in results:
            f = F.udf(lambda i, values=values: values[i], declared, useArrow=arrow)
            yield f"{declared} of {values}, {arrow=}", spark.range(0, len(values), 1, 1).select("id", f("id"))
    typed = spark.range(0, 2, 1, 1).selectExpr(*(f"if(id = 0, {x}, NULL) AS c{i}" for i, x in enumerate(ARGUMENTS)))
    for name, f in {
        "plain": F.udf(lambda v: repr(v), useArrow=False),
        "Arrow": F.udf(lambda v: repr(v), useArrow=True),
        "pandas": F.pandas_udf(lambda s: pd.Series([f"{s.dtypes} {s.to_dict()}"] * len(s)), "string"),
        "arrow_udf": F.arrow_udf(lambda a: pa.array(map(str, a.to_pylist())), "string"),
    }.items():
        yield f"arguments of {name}", typed.select(*map(f, typed.columns))
    typed = typed.drop("c12", "c17")
    yield "all types through pandas", typed.mapInPandas(lambda batches: batches, typed.schema)
    yield "all types through Arrow", typed.mapInArrow(lambda batches: batches, typed.schema)


def places(spark: SparkSession) -> Cases:
    t = spark.createDataFrame([("a", 1), ("a", 3), ("b c", None), (None, 5)], "k string, v int")
    size, words = F.udf(lambda s: len(s or ""), "int"), F.udf(lambda s: s and s.split(), "array<string>")
    yield "filter", t.where(size("k") > 1)
    yield "nested", t.select(size(F.udf(lambda v: str(v))("v")) + 1, size(F.lit("abc")), size(s="k"))
    yield "key", t.groupBy(size("k")).agg(F.sum(size("k")), size(F.max("k")))
    yield "sort", t.orderBy(size("k").desc()).limit(1)
    yield "join", t.alias("l").join(t.alias("r"), size("l.k") == F.col("r.v"))
    yield "outer join", t.alias("l").join(t.alias("r"), size("l.k") == F.col("r.v"), "left")
    yield "window", t.select("k", F.sum(size("k")).over(Window.partitionBy(size("k"))).alias("n"))
    yield "explode", t.select(F.explode(words("k")), words("k")[0])
    yield "pivot", t.groupBy().pivot("k", ["a"]).agg(F.sum(size("k")))
    yield "struct", t.select(F.udf(lambda row: row, t.schema)(F.struct("*")).alias("s")).select("s.*")
    strict = F.udf(lambda s: len(s), "int")
    yield "after a filter", t.dropna().withColumn("n", strict("k")).where("n > 0")
    yield "unused", t.withColumn("n", strict("k")).drop("n")
    yield "exception", t.select(strict("k"))
    drawn = F.udf(lambda: uuid.uuid4().hex)
    yield "drawn for each row", t.select(drawn().alias("u")).agg(F.count_distinct("u"))
    for i, f in enumerate([drawn, F.udf(drawn.func).asNondeterministic()]):
        yield f"drawn once {i}", t.withColumn("u", f()).select(F.lower("u") == F.trim("u"))
    spark.udf.register("size_of", size)
    yield "SQL", spark.sql("SELECT size_of(k), count(*) FROM {t} GROUP BY size_of(k) HAVING max(size_of(k)) > 0", t=t)
    yield "call_udf", t.select(F.call_udf("size_of", F.col("k")), F.expr("SIZE_OF(k) + 1"))
    numbers = spark.range(0, 20, 1, 1)
    yield "seed in a filter", numbers.where(F.rand(7) < 0.5)
    yield "seed in a sort", numbers.orderBy(F.rand(7)).limit(3)
    yield "seed in a window", numbers.withColumn("n", F.row_number().over(Window.orderBy(F.rand(7))))
    yield "seed in a key", numbers.groupBy((F.rand(7) * 3).cast("int").alias("salt")).count()


def groups(spark: SparkSession) -> Cases:
    t = spark.createDataFrame([("a", 1), ("a", 3), ("b", None), (None, 5)], "k string, v int").coalesce(1)
    by_key, none = t.groupBy("k"), t.where("v > 9")

    @F.pandas_udf("double")
    def mean(v: pd.Series) -> float:
        return v.mean()

    @F.arrow_udf("long")
    def size(v: pa.Array) -> int:
        return len(v)

    @F.pandas_udf("string")
    def joined(batches: Iterator[tuple[pd.Series, pd.Series]]) -> Iterator[pd.Series]:
        return (k + v.astype(str) for k, v in batches)

    yield "iterator", t.select(joined("k", "v"))
    for declared in "int", "double", "string", "boolean", "decimal(5,1)":
        yield f"floats as {declared}", t.select(F.pandas_udf(lambda v: v * 2, declared)("v"))
    yield "fractions as int", t.select(F.pandas_udf(lambda v: v / 2, "int")("v"))
    yield "NumPy for a Series", t.select(F.pandas_udf(lambda v: v.to_numpy(), "double")("v"))
    yield "categories", t.select(F.pandas_udf(lambda k: k.astype("category"), "string")("k"))
    yield "aggregate", by_key.agg(mean("v"), mean(F.col("v") + 1) * 2)
    yield "aggregate of Arrow", by_key.agg(size("v"))
    yield "aggregate of all", t.select(mean("v"))
    yield "sliding", t.select("v", mean("v").over(Window.orderBy("v").rowsBetween(-1, 0)).alias("m"))
    yield "empty frame", t.select("v", size("v").over(Window.orderBy("v").rowsBetween(-2, -1)).alias("m"))
    yield "by name", by_key.applyInPandas(lambda g: g[["v", "k"]], t.schema)
    yield "by position", by_key.applyInPandas(lambda key, g: pd.DataFrame([(*key, len(g))]), t.schema)
    yield "keys", t.groupBy("k", t.v % 2).applyInPandas(lambda k, g: pd.DataFrame([f"{k} {g.dtypes}"]), "s string")
    yield "no key", t.groupBy().applyInPandas(lambda g: g.nlargest(1, "v"), t.schema)
    yield "no group", none.groupBy().applyInPandas(lambda g: pd.DataFrame([1]), "n int")
    yield "no result", by_key.applyInPandas(lambda g: pd.DataFrame(), t.schema)
    yield "tables", by_key.applyInArrow(lambda key, g: pa.table({"k": [repr(key)], "n": [len(g)]}), "n long, k string")
    yield "types of batches", t.mapInPandas(lambda all: (pd.DataFrame([str(b.dtypes)]) for b in all), "s string")
    yield "more rows", t.mapInPandas(lambda batches: (b for b in batches for _ in "ab"), t.schema).where("v > 1")
    yield "more columns", t.mapInPandas(lambda batches: (b.assign(w=1) for b in batches), t.schema)


def buckets(spark: SparkSession) -> Cases:
    """Times around the change to summer time, and before the origin."""
    times = spark.range(-60, 60).selectExpr("timestamp_seconds(1774746000 + id * id * id * 97) AS t")
    sizes = "'7' MINUTE", "'5' HOUR", "'1' DAY", "'7' DAY", "'1' MONTH", "'3' MONTH"
    for kind in "TIMESTAMP", "TIMESTAMP_NTZ":
        for origin in "", f", {kind} '2026-01-31 02:30:00'":
            calls = (f"time_bucket(INTERVAL {size}, t{origin}) AS b{i}" for i, size in enumerate(sizes))
            yield f"time_bucket {kind}{origin}", times.select(F.col("t").cast(kind)).selectExpr("t", *calls)
    yield "name of time_bucket", times.selectExpr("time_bucket(INTERVAL '1' DAY, t)")


def outcomes(spark: SparkSession) -> dict[str, Any]:
    spark.conf.set("spark.sql.session.timeZone", "Europe/Oslo")
    SparkSession._set_default_and_active_session(spark)
    found: dict[str, Any] = {}
    for name, frame in itertools.chain(conversions(spark), places(spark), groups(spark), buckets(spark)):
        try:
            found[name] = [frame.schema.simpleString(), *sorted(repr(tuple(row)) for row in frame.collect())]
        except errors.PySparkException as error:
            print(f"{name}: {error!s:.400}")
            found[name] = "fails"
    return found


def test_udfs(spark: SparkSession, real: SparkSession) -> None:
    wanted = outcomes(real)
    assert outcomes(spark) == wanted
    assert 0 < list(wanted.values()).count("fails") < len(wanted) / 5
