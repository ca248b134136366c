# mypy: allow-untyped-decorators
"""The effects of options, and the size and the time of a stream's batches. sql/connect/options lists all options."""

import os
import time
import uuid
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from harness import PATIENCE, Weir, connect, eventually, rows
from pyspark.errors import PySparkException
from pyspark.sql import functions as F


def test_what_is_ignored_gets_one_warning(weir: Weir) -> None:
    script = """
from pyspark.sql import SparkSession
spark = SparkSession.builder.config("spark.exectuor.memory", "1g").config("spark.executor.cores", 2).getOrCreate()
spark.conf.set("spark.sql.files.maxRecordsPerFile", 5)
spark.conf.set("my.day", "monday")
spark.sql("SET spark.driver.maxResultSize = 1g")
spark.range(3).write.options(maxRecordsPerFile=1, colour="red", mergeSchema=True).csv("out")
spark.range(3).write.format("delta").option("compresion", "zstd").saveAsTable("t")
spark.range(3).write.option("insertMode", "fast").insertInto("t")
files = spark.read.options(headers=True, maxColumns=9).csv("out")
assert files.count() == files.count() == 3
assert spark.read.option("versionAsOff", 0).table("t").count() == 6
spark.readStream.schema("n int").options(latestFirst=True, maxFilesPerTrigger="few").csv("out").printSchema()
"""
    (weir.folder / "job.py").write_text(script)
    with weir.start("run", "job.py", "--conf", "spark.shop.region=north") as job:
        assert job.popen.wait(PATIENCE) == 0
        warnings = [line for line in job.output().splitlines() if "has no effect" in line]
    named = "exectuor files.maxRecordsPerFile maxResultSize colour compresion insertMode headers versionAsOff"
    for name in [*named.split(), "latestFirst", "maxFilesPerTrigger", "shop.region", "option maxRecordsPerFile"]:
        assert sum(name in line for line in warnings) == 1, name
    assert len(warnings) == 12


def test_an_unknown_option_stops_an_overwrite(spark: Any) -> None:
    spark.range(3).write.format("delta").saveAsTable("t")
    with pytest.raises(PySparkException, match="replacewher"):
        spark.range(1).write.format("delta").option("replaceWher", "id = 0").mode("overwrite").saveAsTable("t")
    assert spark.table("t").count() == 3


def test_a_shared_server_refuses_what_it_cannot_warn_of(cluster: Weir) -> None:
    with connect(cluster.env["SHARED_REMOTE"]) as spark:
        spark.range(1).write.format("delta").options(header=True, compression="zstd").saveAsTable("options_shared")
        with pytest.raises(PySparkException, match="versionasoff"):
            spark.read.option("versionAsOff", 0).table("options_shared").count()


def batches(frame: Any, mode: str = "append", location: str = "", **trigger: Any) -> list[list[tuple[Any, ...]]]:
    found: list[list[tuple[Any, ...]]] = []
    writer = frame.writeStream.outputMode(mode).foreachBatch(lambda batch, _: found.append(rows(batch)))
    writer.option("checkpointLocation", location)
    assert writer.trigger(**trigger or {"availableNow": True}).start().awaitTermination(PATIENCE)
    return found


def numbered_files(spark: Any, folder: Path, rows_each: int = 1, **options: Any) -> Any:
    """The names of the files have another order than their ages."""
    folder.mkdir()
    for number, name in enumerate("cab"):
        (folder / name).write_text(f'{{"n": {number}}}\n' * rows_each)
        os.utime(folder / name, (time.time() - 600 + 60 * number,) * 2)
    return spark.readStream.schema("n int").options(**options).json(str(folder))


@pytest.mark.parametrize("limit", [{"maxFilesPerTrigger": 1}, {"maxBytesPerTrigger": "500k"}])
def test_batches_have_whole_files_and_the_oldest_first(streaming: Any, tmp_path: Path, limit: dict[str, Any]) -> None:
    numbers = numbered_files(streaming, tmp_path / "in", 40_000, **limit).groupBy("n").count()
    assert batches(numbers, "update") == [[(0, 40_000)], [(1, 40_000)], [(2, 40_000)]]


def test_the_trigger_once_ignores_limits(streaming: Any, tmp_path: Path) -> None:
    numbers = numbered_files(streaming, tmp_path / "in", maxFilesPerTrigger=1)
    assert batches(numbers, once=True) == [[(0,), (1,), (2,)]]


def test_limit_of_a_delta_table_by_size(streaming: Any, tmp_path: Path) -> None:
    for number in range(2):
        streaming.range(number, number + 1).write.format("delta").mode("append").save(str(tmp_path / "t"))
    numbers = streaming.readStream.option("maxBytesPerTrigger", "10b").load(str(tmp_path / "t"), "delta")
    location = str(tmp_path / "c")
    assert batches(numbers, location=location) == [[(0,)], [(1,)]]
    for number in 2, 3:
        streaming.range(number, number + 1).write.format("delta").mode("append").save(str(tmp_path / "t"))
    assert batches(numbers, location=location, once=True) == [[(2,), (3,)]]


@pytest.mark.parametrize("feed", [False, True])
def test_the_first_snapshot_comes_oldest_first(streaming: Any, tmp_path: Path, feed: bool) -> None:
    for number in range(6):
        writer = streaming.range(number, number + 1).write.format("delta").mode("append")
        writer.option("delta.enableChangeDataFeed", True).save(str(tmp_path / "t"))
    reader = streaming.readStream.options(maxFilesPerTrigger=1, readChangeFeed=feed)
    assert batches(reader.load(str(tmp_path / "t"), "delta").select("id")) == [[(n,)] for n in range(6)]


def test_limit_of_a_topic(streaming: Any, cluster: Weir) -> None:
    topic = "limit-" + uuid.uuid4().hex
    cluster.run("topic", "create", topic)
    cluster.run("topic", "write", topic, stdin="".join(f"{n}\n" for n in range(7)))
    options = {"subscribe": topic, "startingOffsets": "earliest", "maxOffsetsPerTrigger": 3}
    found = batches(streaming.readStream.format("kafka").options(**options).load().selectExpr("int(string(value))"))
    assert sorted(n for batch in found for (n,) in batch) == list(range(7))
    assert max(map(len, found)) <= 3


def test_a_batch_has_one_time(streaming: Any, tmp_path: Path) -> None:
    numbers = numbered_files(streaming, tmp_path / "in", 150_000, maxFilesPerTrigger=2)  # more than an operator holds
    timed = numbers.withColumn("before", F.current_timestamp()).groupBy("before").count()
    timed = timed.selectExpr("before", "now()", "timestamp(localtimestamp())", "unix_timestamp()", "current_date()")
    found = batches(timed, "update")
    assert len(found) >= 2 and len({batch[0][0] for batch in found}) == len(found)
    for ((at, *others),) in found:
        assert others == [at, at, int(at.timestamp()), at.date()]


def test_a_complete_result_has_one_time(streaming: Any, tmp_path: Path) -> None:
    counts = numbered_files(streaming, tmp_path / "in", maxFilesPerTrigger=2).groupBy("n").count()
    found = batches(counts.withColumn("at", F.current_timestamp()).sort("n"), "complete")
    assert [row[:2] for row in found[-1]] == [(0, 1), (1, 1), (2, 1)]
    assert len(found) >= 2 and [len({row[2] for row in batch}) for batch in found] == [1] * len(found)


def test_no_row_is_newer_than_its_batch(streaming: Any, tmp_path: Path) -> None:
    ticks = streaming.readStream.format("rate").option("rowsPerSecond", 50).load()
    loaded = ticks.where("timestamp <= current_timestamp()").withColumn("at", F.current_timestamp())
    target = str(tmp_path / "t")
    query = loaded.writeStream.format("delta").option("checkpointLocation", str(tmp_path / "c")).start(target)
    eventually("the table", lambda: list(Path(target).glob("_delta_log/*2.json")))
    query.stop()
    found = rows(streaming.read.load(target, "delta").select("value", "timestamp", "at"))
    assert sorted(value for value, _, _ in found) == list(range(len(found)))
    assert len({at for _, _, at in found}) <= len(list(Path(target).glob("_delta_log/*.json")))
    assert len({own for _, own, _ in found}) > len({at for _, _, at in found})
    assert all(abs(at - datetime.now()) < timedelta(hours=1) for _, _, at in found)


def test_a_stream_keeps_its_definition(streaming: Any, tmp_path: Path) -> None:
    hour = F.hour(F.timestamp_seconds("n"))
    streaming.conf.set("spark.sql.session.timeZone", "Asia/Tokyo")
    static = streaming.range(1).selectExpr("int(id) AS n").withColumn("b", hour)
    early = numbered_files(streaming, tmp_path / "in").withColumn("a", hour).join(static, "n")
    streaming.conf.set("spark.sql.session.timeZone", "UTC")
    assert batches(early.withColumn("c", hour)) == [[(0, 9, 9, 0)]]


def test_a_delta_table_gets_a_limit_later(streaming: Any, tmp_path: Path) -> None:
    table, location = str(tmp_path / "t"), str(tmp_path / "c")
    streaming.range(1).write.save(table, "delta")
    assert batches(streaming.readStream.load(table, "delta"), location=location) == [[(0,)]]
    for number in 1, 2:
        streaming.range(number, number + 1).write.format("delta").mode("append").save(table)
    limited = streaming.readStream.option("maxBytesPerTrigger", "10b").load(table, "delta")
    assert batches(limited, location=location) == [[(1,)], [(2,)]]
