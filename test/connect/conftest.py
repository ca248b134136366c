# mypy: allow-untyped-decorators
"""The fixtures of the tests of Spark Connect."""

import os
import signal
import socket
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from harness import ROOT, Process, Weir, connect, dev, free_port
from pyspark.sql.connect.session import SparkSession

os.environ.update(TZ="UTC", SPARK_CONNECT_MODE_ENABLED="1")
time.tzset()
signal.signal(signal.SIGINT, signal.default_int_handler)  # the children of a background job would ignore it


def pytest_itemcollected(item: pytest.Function) -> None:
    if "real_remote" in item.fixturenames:
        item.add_marker("long")


@pytest.fixture(scope="session")
def env() -> Iterator[dict[str, str]]:
    """An environment without the user's settings. Its job manager and its S3 refuse connections."""
    inherited = {k: v for k, v in os.environ.items() if not k.startswith(("WEIR_", "SPARK_", "AWS_"))}
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        nobody = f"127.0.0.1:{closed.getsockname()[1]}"
        yield inherited | {
            "WEIR_JOB_MANAGER": nobody,
            "WEIR_PYTHON_INTERPRETER": sys.executable,
            "AWS_ENDPOINT_URL": f"http://{nobody}",
            "AWS_EC2_METADATA_DISABLED": "true",
        }


@pytest.fixture
def weir(tmp_path: Path, env: dict[str, str]) -> Weir:
    """The programs in the test's folder, with an empty lake and no cluster."""
    (tmp_path / "lake").mkdir()
    return Weir(tmp_path, tmp_path / "lake", env)


@pytest.fixture
def spark(weir: Weir) -> Iterator[SparkSession]:
    with weir.session() as session:
        yield session


@pytest.fixture(scope="session")
def cluster(tmp_path_factory: pytest.TempPathFactory, env: dict[str, str]) -> Iterator[Weir]:
    """One weir dev for all tests, which must choose their own names for topics and tables."""
    with dev(tmp_path_factory.mktemp("cluster"), env) as started:
        yield started


@pytest.fixture
def streaming(cluster: Weir, tmp_path: Path) -> Iterator[SparkSession]:
    """A session in the test's folder that can start streams on the cluster."""
    with Weir(tmp_path, cluster.lake, cluster.env).session() as session:
        yield session


@pytest.fixture(scope="session")
def real_remote(env: dict[str, str]) -> Iterator[str]:
    env = env | {"MEMORY": "2g", "PYSPARK_PYTHON": sys.executable}  # UDFs need its pandas
    with Process(ROOT / "deploy/real/connect.sh", str(free_port()), cwd=ROOT, env=env) as server:
        yield server.remote()


@pytest.fixture
def real(real_remote: str) -> Iterator[SparkSession]:
    """A session on real Spark. It has Delta's tables and SQL, but not DeltaTable."""
    with connect(real_remote) as session:
        yield session
