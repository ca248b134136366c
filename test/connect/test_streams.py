# mypy: allow-untyped-decorators
"""The results of streams. The cases with the fixture engine also run on real Spark, which checks their answers."""

import contextlib
import json
import uuid
from collections.abc import Callable, Iterator
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest
from harness import Weir, rows
from pyspark.errors import AnalysisException, UnsupportedOperationException
from pyspark.sql import functions as F
from pyspark.sql.types import StructType

SCHEMA = "k STRING, n INT, ts TIMESTAMP"
Rows = list[tuple[Any, ...]]


@pytest.fixture(params=["streaming", pytest.param("real", marks=pytest.mark.long)])
def engine(request: pytest.FixtureRequest) -> Any:
    return request.getfixturevalue(request.param)


def unique() -> str:
    return "s" + uuid.uuid4().hex


def event(k: str, n: int, minute: int | None = None) -> str:
    return json.dumps({"k": k, "n": n, "ts": None if minute is None else f"2026-03-01T12:{minute:02}:00Z"})


def put(folder: Path, *lines: str) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    (folder / ".new").write_text("\n".join(lines) + "\n")
    (folder / ".new").rename(folder / unique())


def events(spark: Any, folder: Path) -> Any:
    folder.mkdir(exist_ok=True)
    return spark.readStream.schema(SCHEMA).json(str(folder))


@contextlib.contextmanager
def in_memory(frame: Any, mode: str = "append") -> Iterator[Callable[[], Rows]]:
    """Yields a function that waits for the input, and returns the rows that are new since its last call."""
    name = unique()
    query = frame.writeStream.outputMode(mode).format("memory").queryName(name).start()
    seen: Rows = []

    def news() -> Rows:
        query.processAllAvailable()
        found = rows(frame.sparkSession.table(name))
        if mode != "complete":
            for row in seen:
                found.remove(row)
            seen.extend(found)
        return found

    try:
        yield news
    finally:
        query.stop()


def once(writer: Any, folder: Path) -> None:
    writer.option("checkpointLocation", str(folder / unique())).trigger(availableNow=True).start().awaitTermination()


def test_totals_of_a_topic(streaming: Any, cluster: Weir) -> None:
    topic = unique()
    cluster.run("topic", "create", topic, "--partitions", "1")
    cluster.run("topic", "write", topic, stdin=event("before the start", 1, 0))
    raw = streaming.readStream.format("kafka").option("subscribe", topic).load()
    sales = raw.select(F.from_json(F.col("value").cast("string"), StructType.fromDDL(SCHEMA)).alias("e")).select("e.*")
    totals = sales.groupBy(F.window("ts", "1 minute"), "k").agg(F.sum("n").alias("total"))
    window = (datetime(2026, 3, 1, 12, 0), datetime(2026, 3, 1, 12, 1))
    with in_memory(totals, "update") as news:
        assert news() == []
        messages = [event("a", 1, 0), "{oops", event("a", 9), event("b", 2, 0)]
        cluster.run("topic", "write", topic, stdin="\n".join(messages))
        assert news() == [(window, "a", 1), (window, "b", 2)]
        cluster.run("topic", "write", topic, stdin=event("a", 4, 0))
        assert news() == [(window, "a", 5)]


@pytest.mark.parametrize(
    ("mode", "first", "second"),
    [
        ("append", [(0, 2)], []),
        ("update", [(0, 2), (30, 5)], [(30, 5)]),
        ("complete", [(0, 2), (30, 5)], [(0, 9), (30, 5)]),
    ],
)
def test_late_rows(engine: Any, tmp_path: Path, mode: str, first: Rows, second: Rows) -> None:
    put(tmp_path / "in", *[event("a", 5, 30)] * 5000, event("behind in the backlog", 2, 0), event("a", 7), "{oops")
    timed = events(engine, tmp_path / "in").withWatermark("ts", "5 minutes")
    most = timed.groupBy(F.window("ts", "10 minutes")).agg(F.max("n").alias("n")).select(F.minute("window.start"), "n")
    with in_memory(most, mode) as news:
        assert sorted(set(news())) == first  # A checkpoint within the file repeats an update.
        put(tmp_path / "in", event("late", 9, 1), event("changes nothing", 1, 31))
        assert news() == second


@pytest.mark.parametrize(("method", "again"), [("dropDuplicates", []), ("dropDuplicatesWithinWatermark", [("a", 5)])])
def test_deduplication(engine: Any, tmp_path: Path, method: str, again: Rows) -> None:
    put(tmp_path / "in", event("a", 1, 1), event("a", 2, 0), event("b", 3, 30))
    timed = events(engine, tmp_path / "in").withWatermark("ts", "5 minutes")
    with in_memory(getattr(timed, method)(["k"])) as news:
        assert [row[:2] for row in news()] == [("a", 1), ("b", 3)]
        put(tmp_path / "in", event("at the watermark", 4, 25), event("a", 5, 30), event("b", 6, 31))
        assert [row[:2] for row in news()] == again


def test_outer_join_of_streams(engine: Any, tmp_path: Path) -> None:
    put(tmp_path / "a", event("paid", 1, 0), event("unpaid", 2, 0), event("open", 3, 40))
    put(tmp_path / "b", event("paid", 4, 1), event("other", 5, 30))
    a, b = (events(engine, tmp_path / side).withWatermark("ts", "1 minute").alias(side) for side in "ab")
    joined = a.join(b, F.expr("a.k = b.k AND b.ts BETWEEN a.ts AND a.ts + INTERVAL 5 MINUTES"), "left")
    with in_memory(joined.select("a.k", "b.n")) as news:
        assert news() == [("paid", 4), ("unpaid", None)]
        put(tmp_path / "a", event("late", 6, 2), event("other", 7, 30))
        assert news() == [("other", 5)]


def test_static_joins_and_sql(engine: Any, tmp_path: Path) -> None:
    put(tmp_path / "in", event("a", 1), event("b", 2), event("c", 3), event("d", 4))
    engine.sql("SELECT explode(array('a', 'a', 'b', 'c')) AS k").write.format("delta").save(str(tmp_path / "known"))
    known = engine.read.format("delta").load(str(tmp_path / "known"))
    stream = events(engine, tmp_path / "in").join(known, "k", "semi").join(known.where("k = 'c'"), "k", "anti")
    stream.createOrReplaceTempView("stream_rows")
    engine.createDataFrame([("a", "Ann")], "k STRING, name STRING").createOrReplaceTempView("names")
    named = engine.sql("WITH s AS (SELECT * FROM stream_rows) SELECT n, name FROM names RIGHT JOIN s USING (k)")
    assert named.isStreaming
    with in_memory(named) as news:
        assert news() == [(1, "Ann"), (2, None)]


def test_files_to_delta_to_files(engine: Any, tmp_path: Path) -> None:
    put(tmp_path / "in" / "day=1", "k,n", "a,1", "b,many")
    put(tmp_path / "in" / "day=2", "k,n", "a,3")
    table, totals, out = (str(tmp_path / name) for name in ("table", "totals", "out"))
    files = engine.readStream.schema("k STRING, n INT, day INT").csv(str(tmp_path / "in"), header=True)
    once(files.writeStream.format("delta").partitionBy("day").option("path", table), tmp_path)
    stored = engine.readStream.format("delta").load(table)
    once(stored.writeStream.format("json").option("path", out), tmp_path)
    assert rows(engine.read.json(out).select("k", "n", "day")) == [("a", 1, 1), ("a", 3, 2), ("b", None, 1)]
    counts = stored.groupBy("k").count().orderBy("count")
    once(counts.writeStream.format("delta").outputMode("complete").option("path", totals), tmp_path)
    assert rows(engine.read.format("delta").load(totals)) == [("a", 2), ("b", 1)]


def test_file_names_and_null_times(engine: Any, tmp_path: Path) -> None:
    timed = events(engine, tmp_path / "in").withWatermark("ts", "1 minute")
    with in_memory(timed.select("k", "ts", F.input_file_name())) as news:
        put(tmp_path / "in", event("a", 1))
        assert news() == [("a", None, file.as_uri()) for file in (tmp_path / "in").iterdir()]


def test_change_feed_to_a_topic(streaming: Any, cluster: Weir, tmp_path: Path) -> None:
    name = unique()
    cluster.run("topic", "create", name)
    streaming.sql(f"CREATE TABLE {name} USING delta TBLPROPERTIES (delta.enableChangeDataFeed = true) AS SELECT 1 AS n")
    streaming.sql(f"UPDATE {name} SET n = 2")
    feed = streaming.readStream.options(readChangeFeed=True, startingVersion=1).table(name)
    once(feed.selectExpr("_change_type || n AS value").writeStream.format("kafka").option("topic", name), tmp_path)
    assert sorted(cluster.run("topic", "read", name).split()) == ["update_postimage2", "update_preimage1"]


def test_mistakes(engine: Any, tmp_path: Path) -> None:
    stream = events(engine, tmp_path / "in")
    for frame, mode, reason in [
        (stream.groupBy("k").count(), "append", "watermark"),
        (stream, "complete", "aggregation"),
        (stream.orderBy("k"), "append", "Sorting"),
        (stream.dropDuplicatesWithinWatermark(), "append", "watermark"),
        (stream.withWatermark("k", "1 minute"), "append", "EVENT_TIME_IS_NOT_ON_TIMESTAMP_TYPE"),
    ]:
        with pytest.raises(AnalysisException, match=reason), in_memory(frame, mode):
            pass
    with pytest.raises(AnalysisException, match="writeStream.start"):
        stream.count()


def test_unknown_options_are_refused(spark: Any) -> None:
    with pytest.raises(UnsupportedOperationException, match="endingoffsets"):
        spark.readStream.format("kafka").options(subscribe="a", endingOffsets="latest").load().printSchema()
    with pytest.raises(AnalysisException, match="can only be min"):
        spark.conf.set("spark.sql.streaming.multipleWatermarkPolicy", "max")
