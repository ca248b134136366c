# mypy: allow-untyped-decorators
"""Kills the script, its server and the task manager under a foreachBatch."""

import contextlib
import json
import os
import random
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from harness import PATIENCE, Process, Weir, eventually, free_port, rows
from test_queries import Stream, rest

pytestmark = pytest.mark.long
KEYS = 7

# The merge adds, so a row that came in two batches would count twice. Only the batch id makes it idempotent.
# The column unguarded ignores that id, and is the negative control.
SCRIPT = f"""
import json, os, time
from delta.tables import DeltaTable
from pyspark.sql import SparkSession, functions as F

spark = SparkSession.builder.getOrCreate()
spark.sql("CREATE TABLE IF NOT EXISTS totals (k LONG, total LONG, seen LONG, unguarded LONG, batch LONG) USING DELTA")

def merge(batch, number):
    sums = batch.groupBy(F.expr("n % {KEYS} AS k")).agg(F.sum("n").alias("total"), F.count("*").alias("seen"))
    sums = sums.withColumn("unguarded", F.col("seen")).withColumn("batch", F.lit(number))
    always = dict(unguarded="t.unguarded + s.seen")
    once = dict(always, total="t.total + s.total", seen="t.seen + s.seen", batch="s.batch")
    into = DeltaTable.forName(spark, "totals").alias("t").merge(sums.alias("s"), "t.k = s.k")
    into.whenMatchedUpdate("t.batch < s.batch", once).whenMatchedUpdate(set=always).whenNotMatchedInsertAll().execute()
    with open("calls", "ab", buffering=0) as calls:
        calls.write(json.dumps([number, sorted(row.n for row in batch.collect())]).encode() + b"\\n")
    while os.path.exists("hold"):
        open("held", "w").close()
        time.sleep(0.1)

numbers = spark.readStream.schema("n long").json("input").dropDuplicates(["n"])
numbers.writeStream.foreachBatch(merge).start(checkpointLocation="orders").awaitTermination()
"""


class Rig:
    """A job manager, and the processes that are killed."""

    def __init__(self, weir: Weir, stack: contextlib.ExitStack) -> None:
        listen, self.join = f"127.0.0.1:{free_port()}", f"127.0.0.1:{free_port()}"
        env = weir.env | {"WEIR_JOB_MANAGER": listen, "TMPDIR": str(weir.folder)}
        self.weir, self.stack = Weir(weir.folder, weir.lake, env), stack
        self.stream, self.count = Stream(None, weir.folder), 0
        self.running: dict[str, Process] = {}
        (weir.folder / "calls").touch()
        (weir.folder / "script.py").write_text(SCRIPT)
        stack.enter_context(self.weir.start("jobmanager", "--listen", listen, "--task-managers", self.join))
        eventually("the job manager", self.answers)

    def answers(self) -> Any:
        with contextlib.suppress(OSError):
            return rest(self.weir, "/jobs")

    def start(self, name: str) -> Process:
        if name == "task manager":
            return self.weir.start("taskmanager", "--job-manager", self.join, "--name", "worker")
        return self.weir.start("run", "--engine", "weir", "--lake", self.weir.lake, "script.py")

    def revive(self) -> None:
        """Starts what is missing. The server of a killed script may still be stopping its stream."""
        if "script" in self.running and self.running["script"].popen.poll() is not None:
            output = self.running.pop("script").output()
            assert "has failed" in output or "add task managers" in output  # after many restarts, or too soon after one
        for name in "task manager", "script":
            if name not in self.running:
                self.running[name] = self.stack.enter_context(self.start(name))

    def server(self) -> int:
        command = "pgrep", "-P", str(self.running["script"].popen.pid), "weir-sql"
        return int(subprocess.run(command, capture_output=True, check=False).stdout or 0)

    def kill(self, name: str) -> None:
        if name != "server":
            self.running.pop(name).kill()
            return
        os.kill(self.wait("the server", self.server), signal.SIGKILL)
        assert self.running.pop("script").popen.wait(PATIENCE) != 0

    def feed(self) -> None:
        self.stream.add(*range(self.count, self.count + 20), self.count // 2)  # Only the state drops the last one.
        self.count += 20

    def calls(self) -> list[Any]:
        return [json.loads(line) for line in (self.weir.folder / "calls").read_text().split("\n")[:-1]]

    def wait(self, what: str, check: Callable[[], int]) -> int:
        def revived() -> int:
            self.revive()
            return check()

        return eventually(what, revived)

    def catch_up(self) -> None:
        self.feed()
        self.wait("all rows", lambda: len({n for _, numbers in self.calls() for n in numbers}) == self.count)


@pytest.fixture
def rig(weir: Weir) -> Iterator[Rig]:
    with contextlib.ExitStack() as stack:
        yield Rig(weir, stack)


def test_a_stream_stops_with_its_script(rig: Rig) -> None:
    for victim in "server", "script":  # The first job ends with its lease.
        rig.catch_up()
        assert rig.stream.job(rig.weir)["end-time"] < 0
        rig.kill(victim)
        eventually("the job to end", lambda: rig.stream.job(rig.weir)["end-time"] > 0)


def test_thirty_kills_lose_and_double_nothing(rig: Rig) -> None:
    choice, hold, held = random.Random(5), rig.weir.folder / "hold", rig.weir.folder / "held"
    rig.catch_up()
    for i, victim in enumerate(["script", "server", "task manager"] * 10):
        if i % 4 == 0:  # The kill comes between a merge and the record of its return.
            held.unlink(missing_ok=True)
            hold.touch()
            rig.feed()
            rig.wait("a merge", held.exists)
        for _ in range(choice.randrange(1, 8)):
            rig.feed()
            time.sleep(choice.uniform(0, 0.4))
        rig.kill(victim)
        hold.unlink(missing_ok=True)
        rig.revive()
        if i % 4 != 2:  # Otherwise the next kill comes during the recovery.
            rig.catch_up()
    rig.catch_up()

    calls = rig.calls()
    batches = dict(calls)
    assert len(calls) > len(batches), "no batch was repeated"
    assert all(numbers == batches[number] for number, numbers in calls)
    assert list(batches) == list(range(len(batches)))
    assert sorted(n for numbers in batches.values() for n in numbers) == list(range(rig.count))
    with rig.weir.session() as spark:
        of_key = [range(k, rig.count, KEYS) for k in range(KEYS)]
        totals = rows(spark.table("totals"))
    assert [row[:3] for row in totals] == [(k, sum(ns), len(ns)) for k, ns in enumerate(of_key)]
    unguarded = sum(row[3] for row in totals)
    assert unguarded > rig.count
    print(f"{rig.count} rows, {len(batches)} batches, {len(calls)} calls, {unguarded} rows without the batch id")
