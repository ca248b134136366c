"""Starts the built programs for the tests of Spark Connect. WEIR_BIN names their folder."""

import contextlib
import importlib
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from pyspark.sql.connect.client.retries import DefaultPolicy
from pyspark.sql.connect.session import SparkSession

ROOT = Path(__file__).resolve().parents[2]
BIN = Path(os.environ.get("WEIR_BIN", ROOT / "bin")).resolve()
PATIENCE = 300
# The flags of a shared server whose cluster is down, and so cannot tell the time zone of its projects.
SHARED = ["--spark-listen", "127.0.0.1:0", "--time-zone", "UTC"]

# As weir run does. Without it, foreachBatch runs on the server: see test_notebook.py.
sys.path.append(str(ROOT / "sql/connect/batches"))
importlib.import_module("weir_batches").install()


def eventually[T](what: str, check: Callable[[], T | None]) -> T:
    """Returns the first true result of check."""
    deadline = time.monotonic() + PATIENCE
    while not (found := check()):
        assert time.monotonic() < deadline, f"waiting for {what}"
        time.sleep(0.02)
    return found


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


class Process(contextlib.AbstractContextManager["Process"]):
    """A process in a group of its own. Leaving its context kills the group, and prints its output for pytest."""

    def __init__(self, *command: str | Path, cwd: Path, env: dict[str, str]) -> None:
        self.log = tempfile.NamedTemporaryFile()
        self.popen = subprocess.Popen(
            command, cwd=cwd, env=env, stdin=subprocess.PIPE, stdout=self.log, stderr=self.log, start_new_session=True
        )

    def output(self) -> str:
        return Path(self.log.name).read_text(errors="replace")

    def find(self, pattern: str) -> str:
        """Waits for a pattern in the output, and returns its first group."""

        def search() -> re.Match[str] | None:
            ended = self.popen.poll() is not None
            found = re.search(pattern, self.output())
            assert found or not ended, f"the process ended without {pattern}:\n{self.output()}"
            return found

        return eventually(pattern, search)[1]

    def remote(self) -> str:
        return self.find(r"(sc://\S+)\n")

    def kill(self) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.popen.pid, signal.SIGKILL)
        self.popen.communicate()

    def __exit__(self, *_: object) -> None:
        if self.popen.returncode is None:
            self.kill()
        print(self.output())
        self.log.close()


class Weir:
    """Runs the programs in a folder, for one lake and one job manager."""

    def __init__(self, folder: Path, lake: Path, env: dict[str, str]) -> None:
        self.folder, self.lake, self.env = folder, lake, env | {"WEIR_LAKE": str(lake)}

    def run(self, *args: str | Path, stdin: str = "", fails: bool = False) -> str:
        """Runs weir to its end. It returns the standard output, or the standard error if weir must fail."""
        command = [BIN / "weir", *args]
        done = subprocess.run(
            command, cwd=self.folder, env=self.env, input=stdin, capture_output=True, text=True, timeout=PATIENCE
        )
        assert (done.returncode != 0) == fails, done.stdout + done.stderr
        return done.stderr if fails else done.stdout

    def start(self, *args: str | Path) -> Process:
        return Process(BIN / "weir", *args, cwd=self.folder, env=self.env)

    def serve(self, *args: str | Path) -> Process:
        """Starts weir-sql."""
        return Process(BIN / "weir-sql", "--lake", self.lake, *args, cwd=self.folder, env=self.env)

    @contextlib.contextmanager
    def session(self) -> Iterator[SparkSession]:
        """Opens a session on a private server, as weir run does, but without the launcher's other patches."""
        with self.serve("--spark-private", "--dialect", "spark") as server, connect(server.remote()) as spark:
            yield spark


@contextlib.contextmanager
def dev(folder: Path, env: dict[str, str], *flags: str | Path) -> Iterator[Weir]:
    """Runs weir dev. The result's env has WEIR_JOB_MANAGER, WEIR_KAFKA, and its shared server in SHARED_REMOTE."""
    listen = ["--listen", "127.0.0.1:0", "--spark-listen", "127.0.0.1:0"]
    with Process(BIN / "weir", "dev", "--dir", folder / "data", *listen, *flags, cwd=folder, env=env) as process:
        found = {
            "WEIR_JOB_MANAGER": process.find(r"REST (\S+) "),
            "WEIR_KAFKA": process.find(r" kafka (\S*) "),
            "SHARED_REMOTE": process.remote(),
        }
        yield Weir(folder, folder / "data" / "lake", env | found)


@contextlib.contextmanager
def connect(remote: Any) -> Iterator[SparkSession]:
    """Opens a session at an address or a ChannelBuilder. It gives up on a dead server within seconds."""
    spark = SparkSession(remote)
    spark.client.set_retry_policies([DefaultPolicy(max_retries=5, max_backoff=2000)])
    SparkSession._set_default_and_active_session(spark)
    try:
        yield spark
    finally:
        spark.stop()


def rows(frame: Any) -> list[tuple[Any, ...]]:
    """Returns the rows of a DataFrame, sorted by their text."""
    return sorted((tuple(row) for row in frame.collect()), key=repr)
