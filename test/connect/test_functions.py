# mypy: allow-untyped-decorators
"""UDFs, and the calls that the client writes differently from SQL."""

import datetime
import json
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pandas as pd
import pytest
from harness import Weir, rows
from pyspark import errors
from pyspark.sql import Window, types
from pyspark.sql import functions as F
from pyspark.sql.avro.functions import from_avro, to_avro
from pyspark.sql.connect.session import SparkSession
from test_launcher import run, write


def test_calls_of_the_client(spark: SparkSession) -> None:
    schema = types.StructType().add("a b", "integer", nullable=False)
    assert rows(
        spark.range(1).select(
            F.from_json(F.lit('{"a b": 7}'), schema)["a b"],
            F.like(F.lit("ab"), F.lit("a/%"), F.lit("/")),
            F.extract(F.lit("month"), F.lit(datetime.date(2026, 3, 1))),
            F.to_json(F.arrays_zip(F.array("id").alias("n"))),
        )
    ) == [(7, False, 3, '[{"n":0}]')]
    first = [F.nth_value(F.nullifzero("id"), 1, skips).over(Window.orderBy("id")) for skips in (True, False)]
    assert rows(spark.range(2).select(*first)) == [(1, None), (None, None)]
    factor = F.when(F.col("id") % 2 == 0, 0.5).otherwise(2.0)
    assert rows(spark.range(4001).agg(F.product(factor))) == [(0.5,)]
    assert rows(spark.range(2).agg(F.listagg(F.lit(b"\xff"), b"-"))) == [(b"\xff-\xff",)]
    assert spark.sql("SELECT hash(*), count(*) FROM range(1) GROUP BY id").columns == ["hash(id)", "count(1)"]
    with pytest.raises(errors.AnalysisException, match="hll_sketch_agg: this function of Spark is not supported"):
        spark.range(1).agg(F.hll_sketch_agg("id")).collect()


def test_random_columns_keep_their_values(spark: SparkSession) -> None:
    numbers = spark.range(3000)
    drawn = numbers.select("id", F.uuid().alias("u"), F.rand().alias("r"))
    everything = rows(drawn)
    assert len({u for _, u, _ in everything}) == 3000
    assert rows(drawn.where("r < 0.5 AND id > 9")) == [row for row in everything if row[2] < 0.5 and row[0] > 9]
    assert rows(numbers.select(F.rand())) != rows(numbers.select(F.rand()))
    assert numbers.where(F.rand() < 2).select(F.row_number().over(Window.orderBy(F.rand()))).count() == 3000
    half = numbers.where(F.rand() < 0.5)
    assert rows(half) == rows(half)
    assert rows(spark.range(10).where("rand(7) < 0.5")) == [(0,), (1,), (6,), (8,)]  # as in Spark


def test_udfs_of_rows(spark: SparkSession, tmp_path: Path) -> None:
    two = spark.range(2)
    shown = F.udf(lambda *values, **named: f"{values} {named}")
    frame = two.where("id = 1").select(shown(), shown(F.struct("id"), F.lit(None), Key=F.create_map("id", "id")))
    assert frame.columns[0] == "<lambda>()"
    assert rows(frame) == [("() {}", "(Row(id=1), None) {'Key': {1: 1}}")]
    # Without Arrow, Spark makes null of an int where a double is declared.
    same = [F.udf(lambda n: n, "double", useArrow=arrow)("id") for arrow in (True, False)]
    assert rows(two.select(*same)) == [(0.0, None), (1.0, None)]

    drawn = F.udf(lambda *_: uuid.uuid4().hex)
    frame = two.withColumn("one", F.lit(1)).select(drawn().alias("u"), F.upper(drawn("one")))
    assert len({value for row in frame.select("*", F.lower("u")).collect() for value in row}) == 4
    two.foreach(lambda row: (tmp_path / f"seen {row.id}").touch(exist_ok=False))
    two.foreachPartition(lambda all: (tmp_path / f"seen {len(list(all))}").touch(exist_ok=False))
    assert sorted(path.name for path in tmp_path.glob("seen*")) == ["seen 0", "seen 1", "seen 2"]

    spark.udf.register("Twice", lambda x: x * 2)
    frame = spark.sql("SELECT twice(id), twice('a') FROM range(2)")
    assert (frame.columns, rows(frame)) == (["Twice(id)", "Twice(a)"], [("0", "aa"), ("2", "aa")])
    spark.udf.register("Twice", lambda x: [x, x], "array<int>")
    assert rows(spark.sql("SELECT twice(1)")) == [([1, 1],)]

    inverse = F.udf(lambda n: 1 / n, "double")
    with pytest.raises(errors.PythonException, match="ZeroDivisionError"):
        two.select(inverse("id")).collect()
    assert rows(two.where("id > 0").select(inverse("id"))) == [(1.0,)]
    with pytest.raises(errors.UnsupportedOperationException, match="variants"):
        two.select(F.udf(lambda: None, types.VariantType())()).collect()


def test_udfs_of_columns(spark: SparkSession, tmp_path: Path) -> None:
    spark.conf.set("spark.sql.session.timeZone", "Europe/Oslo")
    epoch = F.timestamp_seconds("id")
    hour, same = F.pandas_udf(lambda s: s.dt.hour, "int"), F.pandas_udf(lambda s: s, "timestamp")
    assert rows(spark.range(1).select(hour(epoch), F.unix_seconds(same(epoch)))) == [(1, 0)]

    @F.pandas_udf("long")
    def following(batches: Iterator[pd.Series]) -> Iterator[pd.Series]:
        (tmp_path / "loaded once").touch(exist_ok=False)
        for batch in batches:
            yield batch + 1

    assert rows(spark.range(5000).agg(F.sum(following("id")))) == [(5000 * 5001 // 2,)]
    with pytest.raises(errors.PythonException, match="1 values for 2 rows"):
        spark.range(2).select(F.pandas_udf(lambda s: s[:1], "long")("id")).collect()


def test_udfs_of_groups(spark: SparkSession) -> None:
    sales = spark.createDataFrame([("a", 1), ("a", 3), ("a", None), (None, 5)], "k string, v int")

    @F.pandas_udf("double")
    def per_row(v: pd.Series) -> float:
        return v.sum() * 3 / len(v)

    totals = sales.groupBy("k").agg(per_row("v"))
    assert (totals.columns, rows(totals)) == (["k", "per_row(v)"], [("a", 4.0), (None, 15.0)])
    assert rows(sales.select(per_row("v").over(Window.partitionBy("k"))).distinct()) == [(15.0,), (4.0,)]

    def centered(key: Any, group: Any) -> Any:
        return pd.DataFrame({"v": (group.v - group.v.mean()).dropna(), "k": key[0]})

    groups = sales.groupBy(F.upper("k"))
    assert rows(groups.applyInPandas(centered, "k string, v double")) == [("A", -1.0), ("A", 1.0), (None, 0.0)]
    with pytest.raises(errors.PySparkException, match="returned the columns"):
        groups.applyInPandas(centered, "k string, w double").collect()

    size = F.udf(lambda k: len(k or ""), "int")
    assert rows(sales.select(F.sum("v").over(Window.partitionBy(size("k")))).distinct()) == [(4,), (5,)]

    def heads(batches: Any) -> Any:
        return (batch[:1] for batch in batches)

    assert rows(spark.range(12_000).sort(F.desc("id")).mapInPandas(heads, "id long")) == [(11999,), (1999,)]
    assert rows(spark.range(0).mapInArrow(heads, "id long")) == []


MODULES = {
    "lib/shop/prices/__init__.py": "from .tax import gross",
    "lib/shop/prices/tax.py": """
        import os, threading
        from delta import *
        from pyspark import SparkContext
        lock = threading.Lock()  # cannot be pickled
        def gross(n, table: DeltaTable = None):
            from .. import rates
            with lock:
                return f"{n * rates.RATE} {os.environ.get('SECRET')}"
    """,
    "lib/shop/rates.py": "RATE = 2",
    "data/unit.txt": "kr",
}
WITH_MODULES = """
    import os, shutil, sys, uuid
    from pyspark import SparkFiles
    from pyspark.sql import functions as F
    sys.path.append("lib")
    from shop import prices
    os.environ["SECRET"] = "known"
    gross = spark.udf.register("gross", prices.gross)
    shutil.rmtree("lib")  # as on another machine
    units = F.udf(lambda: open(SparkFiles.get("unit.txt")).read() + open("data/unit.txt").read())
    print(*spark.range(1, 2).select(gross("id"), units()).first())
    assert spark.range(1).select(F.udf(lambda: hash("a"), "long")()).first()[0] == hash("a")

    spark.range(2).write.format("delta").mode("append").save("source")
    stream = spark.readStream.format("delta").load("source").where(F.rand(7) < 2)
    stream = stream.withColumn("u", F.udf(lambda: uuid.uuid4().hex)()).dropDuplicates(["u"])
    counts = stream.groupBy(F.expr("gross(id)").alias("price")).count()
    writer = counts.writeStream.outputMode("update").option("checkpointLocation", "checkpoint")
    writer = writer.foreachBatch(lambda batch, _: print(sorted(map(tuple, batch.collect()))))
    writer.trigger(availableNow=True).start().awaitTermination()
"""


@pytest.mark.long
def test_udfs_take_the_modules_of_their_script_to_a_stream(cluster: Weir, tmp_path: Path) -> None:
    weir, flags = Weir(tmp_path, cluster.lake, cluster.env), ("--files", "data/unit.txt")
    write(tmp_path, MODULES)
    assert run(weir, WITH_MODULES, *flags) == "2 known krkr\n[('0 None', 1), ('2 None', 1)]\n"
    write(tmp_path, MODULES | {"lib/shop/rates.py": "RATE = 3"})  # the state outlasts a change of the code
    assert run(weir, "\n" + WITH_MODULES, *flags) == "3 known krkr\n[('0 None', 2), ('3 None', 1)]\n"


@pytest.mark.long
@pytest.mark.parametrize(
    "mode, query, last",
    [
        ("complete", lambda s, f: s.groupBy(f("id")).agg(F.sum(f("id"))), [(1, 2), (2, 2), (100, 100)]),
        ("update", lambda s, f: s.groupBy("id").count().select("id", f("count")), [(1, 2), (2, 1), (100, 1)]),
        ("append", lambda s, f: s.select(f("id")).distinct(), [(100,), (2,)]),
        (
            "append",
            lambda s, f: (
                s.select(f("id").alias("k"), F.timestamp_seconds(f("id")).alias("t"))
                .withWatermark("t", "5 seconds")
                .groupBy("k", F.window("t", "10 seconds"))
                .count()
                .drop("window")
            ),
            [(1, 2), (2, 1)],
        ),
    ],
)
def test_state_outlasts_a_pickle(streaming: SparkSession, tmp_path: Path, mode: str, query: Any, last: Any) -> None:
    """A pickle has line numbers, paths and the order of sets, so it can differ although the function does not."""
    source, batches = str(tmp_path / "source"), []
    for ids in [1], [1, 2, 100]:
        streaming.createDataFrame([(n,) for n in ids], "id long").write.format("delta").mode("append").save(source)
        stream = query(streaming.readStream.format("delta").load(source), F.udf(lambda n, _=ids: n, "long"))
        writer = stream.writeStream.outputMode(mode).option("checkpointLocation", str(tmp_path / "checkpoint"))
        writer = writer.foreachBatch(lambda batch, _: batches.append(rows(batch)))
        writer.trigger(availableNow=True).start().awaitTermination()
    assert sorted(batches[-1]) == sorted(last)


def test_to_avro_without_a_schema_has_the_layout_of_spark(spark: Any) -> None:
    frame = spark.range(7, 8).selectExpr("id", "if(id > 0, 'a', NULL) AS s", "CAST(-id AS decimal(4, 1)) AS d")
    fields = [{"name": "id", "type": "long"}, {"name": "s", "type": ["string", "null"]}]
    schema = json.dumps({"type": "record", "name": "r", "fields": fields})
    encoded = frame.select(to_avro(F.struct("id", "s")).alias("v"))
    assert encoded.first()[0].hex() == "0e000261"
    assert rows(encoded.select(from_avro("v", schema, {"mode": "PERMISSIVE"}))) == [((7, "a"),)]
    assert frame.select(to_avro(F.nullif("d", F.lit(0).cast("byte")))).first()[0].hex() == "00ffba"
