# mypy: allow-untyped-decorators
"""The results of streams. The cases with the fixture engine also run on real Spark, which checks their answers."""

import contextlib
import json
import urllib.error
import urllib.request
import uuid
from collections.abc import Callable, Iterator
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest
from harness import Weir, connect, eventually, rows
from pyspark.errors import AnalysisException, StreamingQueryException, UnsupportedOperationException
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
def in_memory(frame: Any, mode: str = "append", every: str = "0 seconds") -> Iterator[Callable[[], Rows]]:
    """Yields a function that waits for the input, and returns the rows that are new since its last call."""
    name = unique()
    query = frame.writeStream.outputMode(mode).format("memory").queryName(name).trigger(processingTime=every).start()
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


@pytest.mark.long
def test_a_tombstone_is_null(streaming: Any, cluster: Weir, tmp_path: Path) -> None:
    topic = unique()
    for name in (topic, topic + "_changes"):
        cluster.run("topic", "create", name, "--partitions", "1")
    (tmp_path / f"{topic}.sql").write_text(f"""
        CREATE TABLE changes (k STRING, v STRING)
        WITH ('connector' = 'kafka', 'topic' = '{topic}_changes', 'format' = 'debezium-json');
        CREATE TABLE latest (k STRING PRIMARY KEY NOT ENFORCED, v BINARY)
        WITH ('connector' = 'upsert-kafka', 'topic' = '{topic}', 'key.format' = 'raw', 'value.format' = 'raw',
              'value.fields-include' = 'EXCEPT_KEY');
        INSERT INTO latest SELECT k, unhex(v) FROM changes;
    """)
    job = cluster.run("run", tmp_path / f"{topic}.sql").split()[0]
    records = streaming.readStream.format("kafka").option("subscribe", topic).load()
    with in_memory(records.selectExpr("hex(value)")) as news:
        cluster.run("topic", "write", topic, "--key-separator", ":", stdin="empty:")
        assert news() == [("",)]
        for op, side, value in ("c", "after", "FF00"), ("d", "before", None):
            change = {"op": op, side: {"k": "a", "v": "FF00"}}
            cluster.run("topic", "write", topic + "_changes", stdin=json.dumps(change))
            assert eventually("the record", news) == [(value,)]
    cluster.run("cancel", job)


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
        pytest.param("update", [(0, 2), (30, 5)], [(30, 5)], marks=pytest.mark.long),
        pytest.param("complete", [(0, 2), (30, 5)], [(0, 9), (30, 5)], marks=pytest.mark.long),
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


@pytest.mark.long
@pytest.mark.parametrize("after", ["explode", "join", "udf"])
def test_a_backlog_makes_no_row_late(engine: Any, tmp_path: Path, after: str) -> None:
    """Many checkpoints pass between the first row of a file and its last, at the start and later."""
    put(tmp_path / "in", *[event("a", 1, 20)] * 50_000, event("a", 1, 0))
    stream = events(engine, tmp_path / "in")
    if after == "explode":
        stream = stream.select(F.explode(F.array("ts")).alias("ts"))
    elif after == "join":
        put(tmp_path / "keys", event("a", 1))
        stream = stream.join(events(engine, tmp_path / "keys").select("k"), "k")
    else:
        stream = stream.select(F.udf(lambda ts: ts, "timestamp", useArrow=False)("ts").alias("ts"))
    counts = stream.withWatermark("ts", "1 minute").groupBy(F.window("ts", "10 minutes")).count()
    with in_memory(counts.select(F.minute("window.start"), "count"), every="20 milliseconds") as news:
        assert news() == [(0, 1)]
        put(tmp_path / "in", *[event("a", 1, 50)] * 50_000, event("a", 1, 30), event("a", 1, 0))
        table = engine.table(engine.streams.active[0].name)
        eventually("closed windows", lambda: table.count() > 1)  # news would restart the job
        assert news() == [(20, 50_000), (30, 1)]


def in_windows(timed: Any, size: str = "10 minutes") -> Any:
    return timed.groupBy(F.window("ts", size)).count()


def pairs_of_a_window(timed: Any) -> Any:
    a, b = (timed.select(F.col("n").alias(side), F.window("ts", "10 minutes")) for side in "ab")
    return a.join(b, "window").where("a < b").select(F.expr("10 * a + b"))


UNDER_A_WATERMARK: dict[str, tuple[Callable[[Any], Any], list[list[int]]]] = {
    "removed rows move no time": (lambda e: in_windows(e.withColumn("u", F.upper("k")).where("u = 'A'")), [[], [3]]),
    "a time that nothing reads": (lambda e: e.dropDuplicates(["n"]).select("n"), [[1, 2, 3], [4, 5, 6]]),
    "groups by the time": (lambda e: e.groupBy("ts").sum("n"), [[1, 2], [8]]),
    "sessions": (lambda e: e.groupBy("k", F.session_window("ts", "9 minutes")).sum("n"), [[3], [8]]),
    "windows of windows": (lambda e: in_windows(in_windows(e, "5 minutes").toDF("ts", "n")), [[2], [1]]),
    "a join of windows": (pairs_of_a_window, [[12], [35]]),
}


@pytest.mark.long
@pytest.mark.parametrize("name", UNDER_A_WATERMARK)
def test_under_a_watermark(engine: Any, tmp_path: Path, name: str) -> None:
    """The answers are the last column of the rows that follow each of two files."""
    query, (first, second) = UNDER_A_WATERMARK[name]
    put(tmp_path / "in", event("a", 1, 1), event("a", 2, 7), event("b", 3, 30))
    with in_memory(query(events(engine, tmp_path / "in").withWatermark("ts", "5 minutes"))) as news:
        assert [row[-1] for row in news()] == first
        put(tmp_path / "in", event("a", 4, 2), event("b", 5, 30), event("a", 6, 59))
        assert [row[-1] for row in news()] == second


@pytest.mark.long
@pytest.mark.parametrize(("method", "again"), [("dropDuplicates", []), ("dropDuplicatesWithinWatermark", [("a", 5)])])
def test_deduplication(engine: Any, tmp_path: Path, method: str, again: Rows) -> None:
    put(tmp_path / "in", event("a", 1, 1), event("a", 2, 0), event("b", 3, 30))
    timed = events(engine, tmp_path / "in").withWatermark("ts", "5 minutes")
    with in_memory(getattr(timed, method)(["k"])) as news:
        assert [row[:2] for row in news()] == [("a", 1), ("b", 3)]
        put(tmp_path / "in", event("at the watermark", 4, 25), event("a", 5, 30), event("b", 6, 31))
        assert [row[:2] for row in news()] == again


@pytest.mark.long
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


@pytest.mark.long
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


@pytest.mark.long
def test_file_names_and_null_times(engine: Any, tmp_path: Path) -> None:
    timed = events(engine, tmp_path / "in").withWatermark("ts", "1 minute")
    with in_memory(timed.select("k", "ts", F.input_file_name())) as news:
        put(tmp_path / "in", event("a", 1))
        assert news() == [("a", None, file.as_uri()) for file in (tmp_path / "in").iterdir()]


@pytest.mark.long
def test_change_feed_to_a_topic(streaming: Any, cluster: Weir, tmp_path: Path) -> None:
    name = unique()
    cluster.run("topic", "create", name)
    streaming.sql(f"CREATE TABLE {name} USING delta TBLPROPERTIES (delta.enableChangeDataFeed = true) AS SELECT 1 AS n")
    streaming.sql(f"UPDATE {name} SET n = 2")
    feed = streaming.readStream.options(readChangeFeed=True, startingVersion=1).table(name)
    once(feed.selectExpr("_change_type || n AS value").writeStream.format("kafka").option("topic", name), tmp_path)
    assert sorted(cluster.run("topic", "read", name).split()) == ["update_postimage2", "update_preimage1"]


@pytest.mark.long
def test_options_of_files(engine: Any, tmp_path: Path) -> None:
    put(tmp_path / "in", f"[{event('a', 1, 1)}, {event('', 2)}]", "{oops", "[]", " ", event('"', 3))
    files = engine.readStream.schema(SCHEMA).json(str(tmp_path / "in"), mode="DROPMALFORMED")
    once(files.writeStream.format("csv").options(header=True, path=str(tmp_path / "out")), tmp_path)
    with in_memory(engine.readStream.text(str(tmp_path / "out"))) as news:
        assert {line for (line,) in news()} == {"k,n,ts", "a,1,2026-03-01T12:01:00.000Z", '"",2,', r'"\"",3,'}


@pytest.mark.long
def test_ignore_deletes_repeats_no_row(engine: Any, tmp_path: Path) -> None:
    table = str(tmp_path / "table")
    engine.range(3).selectExpr("id", "id % 2 AS odd").write.format("delta").partitionBy("odd").save(table)
    with in_memory(engine.readStream.format("delta").option("ignoreDeletes", True).load(table)) as news:
        assert len(news()) == 3
        engine.sql(f"DELETE FROM delta.`{table}` WHERE odd = 1")
        assert news() == []
        engine.sql(f"UPDATE delta.`{table}` SET id = 4 WHERE id = 2")
        with pytest.raises(StreamingQueryException, match="skipChangeCommits"):
            news()


def ask(cluster: Weir, path: str, method: str = "GET") -> str:
    address = cluster.env["WEIR_JOB_MANAGER"].removeprefix("http://")
    with urllib.request.urlopen(urllib.request.Request(f"http://{address}{path}", method=method)) as response:
        return response.read().decode()


def test_kafka_passwords_are_not_shown(streaming: Any, cluster: Weir) -> None:
    topic, password = unique(), unique()
    cluster.run("topic", "create", topic)
    module = "org.apache.kafka.common.security.plain.PlainLoginModule"
    login = {
        "kafka.sasl.jaas.config": f"{module} required username='ann'\n password=\"{password}\";",
        "kafka.ssl.key.password": password,
    }
    counts = streaming.readStream.format("kafka").options(subscribe=topic, **login).load().groupBy().count()
    with in_memory(counts, "complete") as news:
        news()
        jobs = [j["jid"] for j in json.loads(ask(cluster, "/jobs"))["jobs"]]
        (job,) = (j for j in jobs if topic in ask(cluster, f"/jobs/{j}"))
        for shown in ask(cluster, f"/jobs/{job}/source", "POST"), ask(cluster, f"/jobs/{job}"):
            assert "sasl.jaas.config" in shown and password not in shown
        for path in "/jobs", "/lineage", *(f"/jobs/{job}/{part}" for part in ("steps", "plan", "config", "log")):
            assert password not in ask(cluster, path)
        with pytest.raises(urllib.error.HTTPError, match="403"):
            ask(cluster, f"/jobs/{job}/flow", "POST")
        stored = "".join(log.read_text() for log in cluster.lake.glob("_catalog/.streams/**/_delta_log/*.json"))
        assert "sasl.jaas.config" in stored and password not in stored


@pytest.mark.long
def test_topic_to_table_on_the_shared_server(cluster: Weir) -> None:
    name = unique()
    cluster.run("topic", "create", name, "--partitions", "1")
    cluster.run("topic", "write", name, stdin="a\nb")
    with connect(cluster.env["SHARED_REMOTE"]) as spark:
        options = {"subscribe": name, "startingOffsets": json.dumps({name: {"0": -2}}), "includeHeaders": True}
        records = spark.readStream.format("kafka").options(**options).load()
        writer = records.selectExpr("string(value) AS v", "offset", "headers").writeStream
        query = writer.toTable(name, checkpointLocation=f"checkpoints/{name}")
        query.processAllAvailable()
        assert rows(spark.table(name)) == [("a", 0, None), ("b", 1, None)]
        counts = spark.readStream.table(name).join(spark.range(1).toDF("offset"), "offset").groupBy("v").count()
        total = name + "_total"
        query = counts.writeStream.outputMode("complete").toTable(total, checkpointLocation=f"checkpoints/{total}")
        query.processAllAvailable()
        assert rows(spark.table(total)) == [("a", 1)]

        def edges() -> set[tuple[str, str]]:
            return {(e["from"], e["to"]) for e in json.loads(ask(cluster, "/lineage"))["edges"]}

        eventually("both streams in lineage", lambda: edges() >= {(f"topic:{name}", name), (name, total)})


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


def test_options_that_would_change_rows_are_refused(spark: Any) -> None:
    with pytest.raises(UnsupportedOperationException, match="endingOffsets"):
        spark.readStream.format("kafka").options(subscribe="a", endingOffsets="latest").load().printSchema()
    with pytest.raises(AnalysisException, match="can only be min"):
        spark.conf.set("spark.sql.streaming.multipleWatermarkPolicy", "max")
