# mypy: allow-untyped-decorators
"""The life of a streaming query: its checkpoint location, triggers, progress and batches."""

import json
import os
import re
import shutil
import threading
import urllib.request
import uuid
from pathlib import Path
from typing import Any

import pytest
from harness import PATIENCE, Weir, connect, dev, eventually, rows
from pyspark import errors
from pyspark.sql import functions as F
from pyspark.sql.streaming import StreamingQueryListener


def rest(cluster: Weir, path: str) -> Any:
    address = cluster.env["WEIR_JOB_MANAGER"].removeprefix("http://")
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{address}{path}") as response:
        return json.load(response)


class Stream:
    """Reads numbers from the files of a folder."""

    def __init__(self, spark: Any, folder: Path) -> None:
        self.spark, self.input, self.location = spark, folder / "input", folder / "orders"
        self.input.mkdir(exist_ok=True)
        self.batches: list[tuple[int, list[int]]] = []

    def add(self, *numbers: int) -> None:
        hidden = self.input.with_name("unfinished")
        hidden.write_text("".join(f'{{"n": {n}}}\n' for n in numbers))
        hidden.rename(self.input / f"{numbers[0]}.json")

    def frame(self) -> Any:
        return self.spark.readStream.schema("n long").json(str(self.input))

    def writer(self, *columns: str) -> Any:
        return self.frame().selectExpr(*columns or "n").writeStream.option("checkpointLocation", str(self.location))

    def record(self, batch: Any, number: int) -> None:
        self.batches.append((number, sorted(row.n for row in batch.collect())))

    def start(self, function: Any = None) -> Any:
        return self.writer().foreachBatch(function or self.record).start()

    def run(self, *columns: str) -> Any:
        query = self.writer(*columns).foreachBatch(self.record).trigger(availableNow=True).start()
        assert query.awaitTermination(PATIENCE)
        return query

    def job(self, cluster: Weir) -> Any:
        return rest(cluster, "/jobs/" + json.loads((self.location / "_weir/stream.json").read_text())["pipeline"])


@pytest.fixture
def stream(streaming: Any, tmp_path: Path) -> Stream:
    numbers = Stream(streaming, tmp_path)
    numbers.add(1, 2)
    return numbers


def test_a_cancelled_wait_for_a_batch_is_no_failure(stream: Stream) -> None:
    query = stream.start()
    query.processAllAvailable()
    assert stream.spark.interruptAll()  # as the end of a script does
    assert query.awaitTermination(PATIENCE) and query.exception() is None


@pytest.mark.long
def test_a_stream_is_a_job_that_writes_exactly_once(stream: Stream, cluster: Weir) -> None:
    target = str(cluster.lake / "queries_once")
    first = stream.writer().format("delta").trigger(processingTime="1 hour").start(target)
    stream.add(3)
    first.processAllAvailable()
    job = stream.job(cluster)
    assert (job["pipeline"], job["phase"]) == ("orders-" + first.id[:8], "running")
    assert job["options"]["checkpoint"]["Interval"] == 3600e9
    eventually("lineage", lambda: job["pipeline"] in str(rest(cluster, "/lineage")))
    assert rows(stream.spark.read.load(target, "delta")) == [(1,), (2,), (3,)]
    first.stop()
    assert stream.job(cluster)["end-time"] > 0
    stream.add(4)
    second = stream.writer().format("delta").trigger(once=True).start(target)
    assert second.awaitTermination(PATIENCE)
    assert second.id == first.id and second.runId != first.runId
    assert rows(stream.spark.read.load(target, "delta")) == [(1,), (2,), (3,), (4,)]
    assert sum(progress.numInputRows for progress in second.recentProgress) == 1


def test_a_location_continues_until_it_is_deleted(stream: Stream) -> None:
    stream.add(3)
    first = stream.run()
    progress = next(p for p in first.recentProgress if p.numInputRows)
    assert (progress.batchId, progress.sources[0].numInputRows, progress.sink.numOutputRows) == (0, 3, 3)
    assert stream.run().lastProgress["numInputRows"] == 0
    stream.add(4)
    with pytest.raises(errors.PySparkException, match="have the columns"):
        stream.run("n AS renamed")
    stream.run("n", "n + 1 AS added")
    assert stream.batches == [(0, [1, 2, 3]), (1, [4])]
    assert not list(stream.location.glob("_weir/*/batches/*.parquet"))
    shutil.rmtree(stream.location)
    assert stream.run().id != first.id
    assert stream.batches[2:] == [(0, [1, 2, 3, 4])]


def test_a_batch_keeps_its_id_and_rows_through_a_failure_and_a_vacuum(stream: Stream) -> None:
    def fail(batch: Any, number: int) -> None:
        stream.record(batch, number)
        raise ValueError("no luck")

    query = stream.start(fail)
    for wait in query.awaitTermination, query.processAllAvailable, stream.spark.streams.awaitAnyTermination:
        with pytest.raises(errors.StreamingQueryException, match="ValueError: no luck"):
            wait()
    assert "no luck" in str(query.exception()) and not query.isActive
    stream.spark.conf.set("spark.databricks.delta.retentionDurationCheck.enabled", "false")
    stream.spark.sql(f"VACUUM delta.`{next(stream.location.glob('_weir/*/batches'))}` RETAIN 0 HOURS")
    stream.add(3)
    stream.run()
    assert stream.batches == [(0, [1, 2]), (0, [1, 2]), (1, [3])]


def test_a_second_script_fences_the_first(stream: Stream, cluster: Weir, tmp_path: Path) -> None:
    held: list[Any] = []
    proceed = threading.Event()

    def hang(batch: Any, _: int) -> None:
        held.append(batch)
        proceed.wait(PATIENCE)

    first = stream.start(hang)
    assert eventually("the batch", lambda: held)[0].count() == 2
    with cluster.session() as other:
        second = Stream(other, tmp_path)
        query = second.start()
        with pytest.raises(errors.PySparkException, match="taken over"):
            held[0].count()
        proceed.set()
        with pytest.raises(errors.StreamingQueryException, match="CONCURRENT_STREAM_LOG_UPDATE"):
            first.awaitTermination(PATIENCE)
        second.add(3)
        query.processAllAvailable()
        assert second.batches == [(0, [1, 2]), (1, [3])]
    assert second.job(cluster)["end-time"] > 0


def test_the_manager_and_the_sinks_console_and_memory(stream: Stream, cluster: Weir, capsys: Any) -> None:
    spark, streams = stream.spark, stream.spark.streams
    temporary = set(cluster.lake.glob("_catalog/.streams/*"))
    writer = stream.frame().writeStream.format("memory").queryName("numbers")
    query = writer.start()
    with pytest.raises(errors.IllegalArgumentException, match="already active"):
        writer.start()
    assert [q.name for q in streams.active] == ["numbers"] and streams.get(query.id).runId == query.runId
    assert not query.awaitTermination(0.01) and not streams.awaitAnyTermination(0.01)
    stream.add(3)
    query.processAllAvailable()
    query.stop()
    assert spark.table("numbers").collect() == [(1,), (2,), (3,)]
    assert streams.awaitAnyTermination(1) and streams.get(query.id) is None
    assert query.exception() is None and query.status["message"] == "Stopped"
    streams.resetTerminated()
    assert not streams.awaitAnyTermination(0.01)

    count = stream.frame().groupBy().count().writeStream.outputMode("complete").format("console")
    assert count.trigger(availableNow=True).start().awaitTermination(PATIENCE)
    assert f"Batch: 0\n{'-' * 43}\n+-----+\n|count|\n+-----+\n|    3|\n+-----+\n" in capsys.readouterr().out
    assert set(cluster.lake.glob("_catalog/.streams/*")) == temporary


@pytest.mark.long
def test_an_empty_partition_is_caught_up(stream: Stream, cluster: Weir) -> None:
    cluster.run("topic", "create", "queries_sparse", "--partitions", "3")
    topic = stream.spark.readStream.format("kafka").option("subscribe", "queries_sparse").load()
    writer = topic.selectExpr("int(string(value)) AS n").writeStream.foreachBatch(stream.record)
    for number in "1", "2":  # The first run starts behind its record, and stores that position.
        cluster.run("topic", "write", "queries_sparse", stdin=number)
        query = writer.trigger(availableNow=True).start(checkpointLocation=str(stream.location))
        assert query.awaitTermination(PATIENCE)
    assert stream.batches == [(0, [2])]


@pytest.mark.long
def test_a_batch_has_all_closed_windows(stream: Stream) -> None:
    stream.add(*range(3, 20_001))
    timed = stream.frame().selectExpr("n", "timestamp_seconds(n) AS t").withWatermark("t", "0 seconds")
    windows = timed.groupBy(F.window("t", "1 second")).agg(F.max("n").alias("n")).select("n")
    assert windows.writeStream.foreachBatch(stream.record).trigger(availableNow=True).start().awaitTermination(PATIENCE)
    assert [len(numbers) for _, numbers in stream.batches] == [19_999]


def test_refusals_leave_the_location_alone(spark: Any, tmp_path: Path) -> None:
    stream = Stream(spark, tmp_path)
    for writer, message in [
        (stream.writer().format("console"), "run weir dev"),
        (stream.writer().format("memory"), "queryName"),
        (stream.writer().trigger(processingTime="soon"), "no interval"),
        (stream.writer().trigger(continuous="1 second"), "use a short processingTime"),
        (stream.frame().writeStream.format("delta"), "checkpointLocation must be"),
    ]:
        with pytest.raises(errors.PySparkException, match=message):
            writer.start()
    assert not stream.location.exists()
    for folder in "offsets", "commits":
        (stream.location / folder).mkdir(parents=True)
        (stream.location / folder / "7").write_text('v1\n{}\n{"orders":{"0":41}}')
    with pytest.raises(errors.PySparkException, match=re.escape("""startingOffsets", '{"orders":{"0":41}}'""")):
        stream.start()
    assert len(list(stream.location.iterdir())) == 2


def test_neither_engine_starts_the_checkpoint_of_the_other_over(stream: Stream, real: Any, tmp_path: Path) -> None:
    source, target = str(tmp_path / "source"), str(tmp_path / "target")

    def copy(spark: Any, location: str, **options: str) -> None:
        writer = spark.readStream.load(source, "delta", **options).writeStream.trigger(availableNow=True)
        assert writer.start(target, "delta", checkpointLocation=str(tmp_path / location)).awaitTermination(PATIENCE)

    real.range(2).write.save(source, "delta")
    copy(real, "of_spark")
    real.range(2, 3).write.save(source, "delta", "append")
    with pytest.raises(errors.PySparkException, match='"startingVersion", 1'):
        copy(stream.spark, "of_spark")
    copy(stream.spark, "of_weir", startingVersion="1")
    with pytest.raises(errors.PySparkException, match="a checkpoint of Weir"):
        copy(real, "of_weir")
    assert rows(real.read.load(target, "delta")) == [(0,), (1,), (2,)]


@pytest.mark.long
def test_another_cluster_does_not_start_over(stream: Stream, tmp_path: Path, env: dict[str, str]) -> None:
    stream.run()
    with dev(tmp_path, env) as other, other.session() as spark:
        with pytest.raises(errors.PySparkException, match="another cluster"):
            Stream(spark, tmp_path).run()


@pytest.mark.long
def test_a_failing_job_ends_its_query(stream: Stream) -> None:
    with pytest.raises(errors.StreamingQueryException, match="has failed"):
        stream.run("n DIV (n - 1) AS n")


@pytest.mark.long
def test_a_shared_server_runs_streams_in_its_lake(cluster: Weir) -> None:
    with connect(cluster.env["SHARED_REMOTE"]) as spark:
        spark.range(2).write.saveAsTable("queries_shared", "delta")
        writer = spark.readStream.table("queries_shared").writeStream.trigger(availableNow=True)
        with pytest.raises(errors.PySparkException, match="outside the lake"):
            writer.toTable("queries_copy", checkpointLocation="../outside")
        assert writer.toTable("queries_copy", checkpointLocation="checkpoints/copy").awaitTermination(PATIENCE)
        assert rows(spark.table("queries_copy")) == [(0,), (1,)]


@pytest.mark.long
def test_waiting_batches_pause_the_job(stream: Stream, cluster: Weir) -> None:
    proceed = threading.Event()

    def slow(batch: Any, number: int) -> None:
        stream.record(batch, number)
        proceed.wait(PATIENCE)

    query = stream.start(slow)
    eventually("the first batch", lambda: stream.batches)
    stream.add(3)
    eventually("backpressure", lambda: "Paused" in query.status["message"])
    assert stream.job(cluster)["phase"] == "suspended"
    stream.add(4)
    proceed.set()
    query.processAllAvailable()
    assert stream.batches == [(0, [1, 2]), (1, [3]), (2, [4])]


def test_foreach_and_listeners(stream: Stream) -> None:
    calls: list[Any] = []
    seen: list[Any] = []

    class Writer:
        def open(self, partition: int, batch: int) -> bool:
            calls.append((partition, batch))
            return True

        def process(self, row: Any) -> None:
            calls.append(6 // (3 - row.n))

        def close(self, error: Exception | None) -> None:
            calls.append(type(error))

    names = "onQueryStarted", "onQueryProgress", "onQueryTerminated"
    listener = type("Listener", (StreamingQueryListener,), dict.fromkeys(names, seen.append))()
    stream.spark.streams.addListener(listener)
    query = stream.writer().foreach(Writer()).start()
    eventually("progress", lambda: len(seen) > 1)
    stream.add(3)
    with pytest.raises(errors.StreamingQueryException, match="ZeroDivisionError"):
        query.awaitTermination(PATIENCE)
    stream.spark.streams.removeListener(listener)
    assert calls == [(0, 0), 3, 6, type(None), (0, 1), ZeroDivisionError]
    assert (str(seen[0].runId), seen[1].progress.batchId) == (query.runId, 0)
    assert "ZeroDivisionError" in seen[-1].exception


@pytest.mark.long
@pytest.mark.parametrize("mode", ["update", "complete"])
def test_a_changed_filter_keeps_the_totals(stream: Stream, mode: str) -> None:
    def run(frame: Any, total: str = "sum(n)") -> None:
        writer = frame.groupBy(F.expr("n % 2 AS k")).agg(F.expr(total).alias("n")).writeStream.outputMode(mode)
        writer.foreachBatch(stream.record).trigger(availableNow=True)
        assert writer.start(checkpointLocation=str(stream.location)).awaitTermination(PATIENCE)

    run(stream.frame())
    stream.add(3, 4, 5)
    run(stream.frame().where("n > 3"))
    stream.add(6, 7)
    with pytest.raises(errors.PySparkException, match="undo it or"):
        run(stream.frame(), "max(n)")
    run(stream.frame().where("n > 3"))
    stream.add(8, 9, 10)
    run(stream.frame().where("n > 8"))
    assert stream.batches == [(0, [1, 2]), (1, [6, 6]), (2, [12, 13]), (3, [22, 22])]


@pytest.mark.long
def test_a_location_in_s3(tmp_path: Path, env: dict[str, str]) -> None:
    bucket = Path(os.environ["WEIR_S3_DATA"]) / uuid.uuid4().hex
    bucket.mkdir()
    keys = {name: os.environ[name] for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")}
    with dev(tmp_path, env | keys) as cluster:
        without_keys = {name: value for name, value in cluster.env.items() if name not in keys}
        with Weir(tmp_path, cluster.lake, without_keys).session() as spark:
            values = *keys.values(), os.environ["WEIR_S3_ENDPOINT"]
            for name, value in zip(("access.key", "secret.key", "endpoint"), values, strict=True):
                spark.conf.set("spark.hadoop.fs.s3a." + name, value)
            stream = Stream(spark, tmp_path)
            for n in 1, 2, 3:
                stream.add(n)
                for mode, frame in ("append", stream.frame()), ("complete", stream.frame().agg(F.sum("n").alias("n"))):
                    writer = frame.writeStream.outputMode(mode).foreachBatch(stream.record).trigger(availableNow=True)
                    assert writer.start(checkpointLocation=f"s3a://{bucket.name}/{mode}").awaitTermination(PATIENCE)
                    if n == 2:
                        shutil.rmtree(bucket / mode)
    assert stream.batches == [(0, [1]), (0, [1]), (1, [2]), (1, [3]), (0, [1, 2, 3]), (0, [6])]
    anchors = [file.read_text() for file in tmp_path.glob("data/**/cluster/anchors/*")]
    assert len(anchors) == 4 and keys["AWS_SECRET_ACCESS_KEY"] not in str(anchors)


@pytest.mark.long
def test_grants_apply_to_streams_and_their_locations(weir: Weir) -> None:
    weir.run("ca", "node", "--dir", ".", "--host", "localhost,127.0.0.1")
    admin = "--tls-ca", "ca.pem", "--secret-file", "secret"
    with dev(weir.folder, weir.env, "--tls-cert", "node.pem", "--tls-key", "node-key.pem", *admin) as cluster:
        token = cluster.run("token", "create", "--role", "submitter", "--name", "anna", *admin).split()[0]
        setup = "CREATE DATABASE hr; CREATE TABLE hr.pay AS SELECT 7 AS n; CREATE TABLE hr.closed AS SELECT 8 AS n; "
        cluster.run("sql", *admin, setup + "GRANT SELECT ON TABLE hr.pay TO anna")
        anna = Weir(weir.folder, cluster.lake, cluster.env | {"WEIR_TOKEN": token, "WEIR_TLS_CA": "ca.pem"})
        with anna.session() as spark:

            def run(table: str, **options: str) -> Any:
                writer = spark.readStream.table(table).writeStream.format("memory").queryName("shown")
                assert writer.trigger(availableNow=True).start(**options).awaitTermination(PATIENCE)
                return rows(spark.table("shown"))

            assert run("hr.pay") == [(7,)]
            with pytest.raises(errors.PySparkException, match="GRANT SELECT"):
                run("hr.closed")
            with pytest.raises(errors.PySparkException, match="GRANT MODIFY"):
                run("hr.pay", checkpointLocation=f"{cluster.lake}/hr/location")
