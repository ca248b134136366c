# mypy: allow-untyped-decorators
"""foreachBatch from a plain client, whose function runs in a worker on the server."""

import os
import signal
import sys
import textwrap
import uuid
from pathlib import Path

import pytest
from harness import PATIENCE, Process, Weir, eventually

PRELUDE = """
import os, pathlib, sys, time
from pyspark.sql import SparkSession, functions as F

spark = SparkSession.builder.remote(sys.argv[1]).getOrCreate()
spark.sql(f"CREATE DATABASE {sys.argv[2]}")
spark.sql(f"USE {sys.argv[2]}")
spark.conf.set("spark.sql.sources.default", "delta")
spark.range(1, 3).write.saveAsTable("numbers")
noted = pathlib.Path("pid").absolute()

def writer(function):
    return spark.readStream.table("numbers").writeStream.foreachBatch(function)

def rows(table):
    return sorted(map(tuple, spark.table(table).collect()))

def note_pid(*_):
    noted.with_name("new").write_text(str(os.getpid()))
    noted.with_name("new").rename(noted)

def hang(*_):
    note_pid()
    time.sleep(3600)
"""
IDLE = """
query = writer(note_pid).start()
query.processAllAvailable()
print("idle")
query.awaitTermination()
"""


def notebook(weir: Weir, folder: Path, code: str) -> Process:
    """Runs code in a process of its own, because harness has patched the client of this one."""
    (folder / "cells.py").write_text(PRELUDE + textwrap.dedent(code))
    arguments = "cells.py", weir.env["SHARED_REMOTE"], "n" + uuid.uuid4().hex
    return Process(sys.executable, "-u", *arguments, cwd=folder, env=weir.env)


def finish(script: Process) -> str:
    assert script.popen.wait(PATIENCE) == 0, script.output()
    return script.output()


def worker(folder: Path) -> int:
    return int((folder / "pid").read_text())


def await_end(pid: int) -> None:
    def ended() -> bool:
        try:
            os.kill(pid, 0)
        except ProcessLookupError:
            return True
        return False

    eventually("the end of the worker", ended)


def test_the_function_runs_in_the_session_of_the_notebook(cluster: Weir, tmp_path: Path) -> None:
    code = """
    from delta.tables import DeltaTable

    spark.sql("CREATE TABLE merged (id long, name string, batch int)")
    names = spark.createDataFrame([(1, "one"), (2, "two"), (3, "three")], "id long, name string")
    spark.sql("CREATE TEMP VIEW wanted AS SELECT 1 AS id UNION ALL SELECT 3")

    def merge(batch, number):
        note_pid()
        for _ in range(30):  # the ids of these plans must not free what the notebook's plans need
            spark.createDataFrame([(0,)], "id long").count()
        new = batch.join(names, "id").join(spark.table("wanted"), "id").withColumn("batch", F.lit(number))
        target = DeltaTable.forName(batch.sparkSession, "merged").alias("t")
        target.merge(new.alias("s"), "t.id = s.id").whenNotMatchedInsertAll().execute()

    query = writer(merge).start()
    query.processAllAvailable()
    spark.range(3, 4).write.mode("append").saveAsTable("numbers")
    query.processAllAvailable()
    assert rows("merged") == [(1, "one", 0), (3, "three", 1)], rows("merged")
    assert int(noted.read_text()) != os.getpid() and names.count() == 3
    spark.conf.set("spark.sql.session.timeZone", "Asia/Tokyo")
    assert spark.range(1).select(F.hour(F.timestamp_seconds("id"))).first()[0] == 9
    query.stop()
    assert query.exception() is None
    """
    with notebook(cluster, tmp_path, code) as script:
        finish(script)
    await_end(worker(tmp_path))


def test_an_exception_fails_the_query_and_the_batch_is_repeated(cluster: Weir, tmp_path: Path) -> None:
    code = f"""
    def run(function):
        location = "{cluster.lake}/checkpoints/" + sys.argv[2]
        writer(function).trigger(availableNow=True).start(checkpointLocation=location).awaitTermination()

    try:
        run(lambda batch, _: int("row " + str(batch.count())))
    except Exception as error:
        print(type(error).__name__, error)
    run(lambda batch, number: batch.withColumn("batch", F.lit(number)).write.saveAsTable("copied"))
    assert rows("copied") == [(1, 0), (2, 0)]
    """
    with notebook(cluster, tmp_path, code) as script:
        said = finish(script)
    assert "StreamingQueryException" in said and "FOREACH_BATCH_USER_FUNCTION_ERROR" in said and "'row 2'" in said


@pytest.mark.long
def test_functions_take_turns_with_temporary_views(cluster: Weir, tmp_path: Path) -> None:
    code = """
    def copy(name):
        def function(batch, _):
            batch.select(F.lit(name)).createOrReplaceTempView("updates")
            time.sleep(3)  # time for the other function to replace the view, if it could
            spark.table("updates").toDF("name").write.saveAsTable(name)
        return writer(function).trigger(availableNow=True).start()

    for query in [copy("a"), copy("b")]:
        query.awaitTermination()
    assert (rows("a"), rows("b")) == ([("a",)] * 2, [("b",)] * 2)
    """
    with notebook(cluster, tmp_path, code) as script:
        finish(script)


@pytest.mark.long
def test_stop_ends_a_function_that_hangs(cluster: Weir, tmp_path: Path) -> None:
    code = """
    query = writer(hang).start()
    while query.isActive and not noted.exists():
        time.sleep(0.05)
    query.stop()
    assert query.exception() is None
    writer(lambda *_: None).trigger(availableNow=True).start().awaitTermination()  # the turn is free again
    """
    with notebook(cluster, tmp_path, code) as script:
        finish(script)
    await_end(worker(tmp_path))


@pytest.mark.long
def test_a_worker_that_dies_fails_the_query(cluster: Weir, tmp_path: Path) -> None:
    with notebook(cluster, tmp_path, IDLE) as script:
        script.find("(idle)\n")
        os.kill(worker(tmp_path), signal.SIGKILL)
        script.find(r"(?s)StreamingQueryException.*(the Python process of foreachBatch has ended)")


@pytest.mark.long
def test_the_worker_ends_after_the_notebook(cluster: Weir, tmp_path: Path) -> None:
    with notebook(cluster, tmp_path, IDLE) as script:
        script.find("(idle)\n")
    await_end(worker(tmp_path))


@pytest.mark.long
def test_another_version_of_python_is_named(cluster: Weir, tmp_path: Path) -> None:
    code = """
    stream = writer(note_pid)
    stream._write_proto.foreach_batch.python_function.python_ver = "2.7"
    stream.start().awaitTermination()
    """
    with notebook(cluster, tmp_path, code) as script:
        script.find(r"(comes from Python 2\.7)")
