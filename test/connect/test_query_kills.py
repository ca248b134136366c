# mypy: allow-untyped-decorators
"""Kills the script, its server and the task manager under a foreachBatch. Run as a program, this is that script."""

import contextlib
import json
import os
import random
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from harness import Process, Weir, connect, eventually, free_port, rows
from test_queries import Stream, rest

pytestmark = pytest.mark.long
KEYS = 7

# It adds, so a row that came in two batches would count twice. Only the batch id makes it idempotent.
MERGE = """MERGE INTO totals t
USING (SELECT n % {keys} AS k, sum(n) AS total, count(*) AS seen FROM updates GROUP BY 1) s ON t.k = s.k
WHEN MATCHED AND t.batch < {id} THEN UPDATE SET total = t.total + s.total, seen = t.seen + s.seen, batch = {id}
WHEN NOT MATCHED THEN INSERT (k, total, seen, batch) VALUES (s.k, s.total, s.seen, {id})"""


def script(remote: str) -> None:
    def merge(batch: Any, number: int) -> None:
        batch.createOrReplaceTempView("updates")
        batch.sparkSession.sql(MERGE.format(keys=KEYS, id=number))
        call = json.dumps([number, sorted(row.n for row in batch.collect())])
        with open("calls", "ab", buffering=0) as calls:
            calls.write(call.encode() + b"\n")
        eventually("the test to let the batch return", lambda: not os.path.exists("hold"))

    with connect(remote) as spark:
        spark.sql("CREATE TABLE IF NOT EXISTS totals (k BIGINT, total BIGINT, seen BIGINT, batch BIGINT) USING DELTA")
        Stream(spark, Path.cwd()).start(merge).awaitTermination()


class Rig:
    """A job manager, and the processes that are killed."""

    def __init__(self, weir: Weir, stack: contextlib.ExitStack) -> None:
        listen, self.join = f"127.0.0.1:{free_port()}", f"127.0.0.1:{free_port()}"
        self.weir, self.stack = Weir(weir.folder, weir.lake, weir.env | {"WEIR_JOB_MANAGER": listen}), stack
        self.stream, self.count = Stream(None, weir.folder), 0
        self.running: dict[str, Process] = {}
        (weir.folder / "calls").touch()
        stack.enter_context(self.weir.start("jobmanager", "--listen", listen, "--task-managers", self.join))
        eventually("the job manager", self.answers)

    def answers(self) -> Any:
        with contextlib.suppress(OSError):
            return rest(self.weir, "/jobs")

    def start(self, name: str) -> Process:
        if name == "task manager":
            return self.weir.start("taskmanager", "--job-manager", self.join, "--name", "worker")
        if name == "server":
            return self.weir.serve("--spark-private", "--dialect", "spark")
        remote = self.running["server"].remote()
        return Process(sys.executable, "-B", __file__, remote, cwd=self.weir.folder, env=self.weir.env)

    def revive(self) -> None:
        """Starts what is missing. A server whose script is gone stays, for the next script to fence."""
        if "script" in self.running and self.running["script"].popen.poll() is not None:
            assert "has failed" in self.running.pop("script").output()  # after too many restarts
        for name in "task manager", "server", "script":
            if name not in self.running:
                self.running[name] = self.stack.enter_context(self.start(name))

    def kill(self, *names: str) -> None:
        for name in names:
            self.running.pop(name).kill()

    def feed(self) -> None:
        self.stream.add(*range(self.count, self.count + 20))
        self.count += 20

    def calls(self) -> list[Any]:
        return [json.loads(line) for line in (self.weir.folder / "calls").read_text().split("\n")[:-1]]

    def catch_up(self) -> None:
        def merged() -> bool:
            self.revive()
            return len({n for _, numbers in self.calls() for n in numbers}) == self.count

        self.feed()
        eventually("all rows", merged)


@pytest.fixture
def rig(weir: Weir) -> Iterator[Rig]:
    with contextlib.ExitStack() as stack:
        yield Rig(weir, stack)


@pytest.mark.parametrize("server", ["killed too", "loses its input"])
def test_a_stream_stops_with_its_script(rig: Rig, server: str) -> None:
    rig.catch_up()
    assert rig.stream.job(rig.weir)["end-time"] < 0
    if server == "killed too":
        rig.kill("server", "script")
    else:
        rig.kill("script")
        rig.running.pop("server").popen.communicate()
    eventually("the job to end", lambda: rig.stream.job(rig.weir)["end-time"] > 0)
    rig.catch_up()


def test_thirty_kills_lose_and_double_nothing(rig: Rig) -> None:
    choice, hold = random.Random(5), rig.weir.folder / "hold"
    hold.touch()  # The first kill comes between a merge and the record of its return.
    rig.catch_up()
    for i, victims in enumerate([["script"], ["server", "script"], ["task manager"]] * 10):
        for _ in range(choice.randrange(1, 10)):
            rig.feed()
            time.sleep(choice.uniform(0, 0.4))
        rig.kill(*victims)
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
        assert rows(spark.table("totals").drop("batch")) == [(k, sum(ns), len(ns)) for k, ns in enumerate(of_key)]


if __name__ == "__main__":
    script(sys.argv[1])
