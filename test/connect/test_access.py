# mypy: allow-untyped-decorators
"""Tokens, TLS and grants on a shared server."""

import importlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Any

import grpc
import pytest
from delta.connect.tables import DeltaTable
from harness import Weir, connect, dev, eventually, rows
from pyspark import cloudpickle, errors
from pyspark.sql.connect import functions as F
from pyspark.sql.connect.client import DefaultChannelBuilder
from pyspark.sql.connect.utils import get_python_ver

CERTIFICATE = "--tls-cert", "node.pem", "--tls-key", "node-key.pem"
AUTHORITY = "--tls-ca", "ca.pem"
SECRET = "--secret-file", "secret"


@dataclass
class Secured:
    cluster: Weir
    remote: str

    def admin(self, *args: str) -> str:
        return self.cluster.run(*args, *AUTHORITY, *SECRET)

    def token(self, name: str, role: str = "viewer", grant: str = "") -> str:
        token = self.admin("token", "create", "--name", name, "--role", role).split()[0]
        if grant:
            self.admin("sql", f"GRANT {grant} TO {name}")
        return token

    def session(self, token: str, more: str = "") -> Any:
        builder = DefaultChannelBuilder(f"{self.remote}/;use_ssl=true;token={token}{more}")
        authority = grpc.ssl_channel_credentials((self.cluster.folder / "ca.pem").read_bytes())
        both = grpc.composite_channel_credentials(authority, grpc.access_token_call_credentials(token))
        builder.toChannel = lambda: grpc.secure_channel(builder.endpoint, both)
        return connect(builder)


@pytest.fixture(scope="module")
def secured(tmp_path_factory: pytest.TempPathFactory, env: dict[str, str]) -> Iterator[Secured]:
    folder = tmp_path_factory.mktemp("secured")
    Weir(folder, folder, env).run("ca", "node", "--dir", ".", "--host", "localhost,127.0.0.1")
    with dev(folder, env, *CERTIFICATE, *AUTHORITY, *SECRET) as cluster:
        setup = "CREATE DATABASE hr; CREATE TABLE hr.pay AS SELECT 7 AS n; COPY (SELECT 1) TO 'outside.parquet'"
        cluster.run("sql", *AUTHORITY, *SECRET, setup)
        with cluster.serve("--spark-listen", "127.0.0.1:0", "--login", *CERTIFICATE, *AUTHORITY) as server:
            yield Secured(cluster, server.remote())


def failure(action: Callable[[], object]) -> str:
    try:
        action()
    except errors.PySparkException as error:
        return str(error)
    return ""


def test_a_session_belongs_to_its_token(secured: Secured) -> None:
    for session in secured.session("wrong"), connect(secured.cluster.env["SHARED_REMOTE"]):
        with session as nobody:
            assert "a token of the cluster" in failure(nobody.range(1).count)
    with secured.session(secured.token("anna")) as anna:
        anna.conf.set("my.own", "x")
        assert rows(anna.range(1).select(F.current_user())) == [("anna",)]
        with secured.session(secured.token("ben"), f";session_id={anna.session_id}") as ben:
            assert ben.conf.get("my.own", None) is None
        assert anna.conf.get("my.own") == "x"
        secured.admin("token", "revoke", "anna")
        assert "token" in eventually("the revocation", lambda: failure(anna.range(1).count))


def test_only_submitters_run_python(secured: Secured) -> None:
    with secured.session(secured.token("carl")) as viewer:
        assert "role submitter" in failure(viewer.range(1).select(F.udf(str)("id")).collect)
        assert "role submitter" in failure(lambda: viewer.udf.register("as_text", str))
    with secured.session(secured.token("dora", "submitter")) as submitter:
        assert rows(submitter.range(1).select(F.udf(str)("id"))) == [("0",)]


def test_a_function_for_batches_on_the_server_has_the_role_and_grants_of_its_user(secured: Secured) -> None:
    def run(spark: Any, function: Callable[[Any, int], object]) -> None:
        writer = spark.readStream.format("rate").load().writeStream
        sent = writer._write_proto.foreach_batch.python_function  # as the plain client does
        sent.command, sent.python_ver = cloudpickle.dumps(function), get_python_ver()
        importlib.import_module("weir_batches")._start_on_server(writer).awaitTermination()

    def read(batch: Any, _: int) -> None:
        raise ValueError(batch.sparkSession.table("hr.pay").select(F.current_user(), "n").first()[:])

    with secured.session(secured.token("vera")) as viewer:
        assert "role submitter" in failure(lambda: run(viewer, read))
    with secured.session(secured.token("sam", "submitter", "SELECT ON hr.pay")) as submitter:
        assert "ValueError: ('sam', 7)" in failure(lambda: run(submitter, read))
    with secured.session(secured.token("sue", "submitter")) as submitter:
        assert "sue has no right to select" in failure(lambda: run(submitter, read))


def test_grants_hold_for_names_and_paths(secured: Secured) -> None:
    path = str(secured.cluster.lake / "hr" / "pay")
    reads: dict[str, Callable[[Any], object]] = {
        "table": lambda s: s.table("hr.pay").collect(),
        "schema": lambda s: s.table("hr.pay").schema,
        "path": lambda s: s.read.format("delta").load(path).collect(),
        "version": lambda s: s.read.format("delta").option("versionAsOf", 0).load("hr/pay").collect(),
        "history": lambda s: DeltaTable.forPath(s, path).history().collect(),
        "detail": lambda s: DeltaTable.forName(s, "hr.pay").detail().collect(),
        "columns": lambda s: s.catalog.listColumns("hr.pay"),
        "stream": lambda s: s.readStream.format("delta").load(path).schema,
    }
    files: dict[str, Callable[[Any], object]] = {
        "parquet": lambda s: s.read.parquet(path + "/*.parquet").collect(),
        "log": lambda s: s.read.text(path + "/_delta_log/00000000000000000000.json").collect(),
        "pattern": lambda s: s.read.parquet("*/*/*.parquet").collect(),
    }
    forbidden: dict[str, Callable[[Any], object]] = {
        "outside": lambda s: s.read.parquet(f"{secured.cluster.folder}/outside.parquet").collect(),
        "parent": lambda s: s.read.text("../../secret").collect(),
        "write outside": lambda s: s.range(1).write.csv(f"{secured.cluster.folder}/written"),
        "overwrite": lambda s: s.sql("SELECT 1 AS n").write.format("delta").mode("overwrite").save(path),
        "overwrite files": lambda s: s.range(1).write.mode("overwrite").json(path),
        "overwrite database": lambda s: s.range(1).write.mode("overwrite").json("hr"),
        "append to log": lambda s: s.range(1).write.mode("append").json(path + "/_delta_log"),
        "delete": lambda s: DeltaTable.forPath(s, path).delete(),
        "vacuum": lambda s: DeltaTable.forPath(s, path).vacuum(),
    }

    def allowed(session: Any, actions: dict[str, Callable[[Any], object]]) -> list[str]:
        return [name for name, action in actions.items() if not failure(partial(action, session))]

    with secured.session(secured.token("emma", grant="SELECT ON TABLE hr.pay")) as reader:
        secured.admin("sql", "GRANT CREATE ON DATABASE hr TO emma")
        eventually("the grant", lambda: not failure(lambda: reader.range(1).write.saveAsTable("hr.own", "delta")))
        assert allowed(reader, reads | forbidden) == list(reads)
        with secured.session(secured.token("finn")) as stranger:
            assert allowed(stranger, reads | files | forbidden) == []
            assert "INSUFFICIENT_PERMISSIONS" in failure(stranger.table("hr.pay").collect)
        cached = reader.table("hr.pay").cache()
        assert rows(cached) == [(7,)]
        secured.admin("sql", "REVOKE SELECT ON TABLE hr.pay FROM emma")
        eventually("the revocation", lambda: failure(cached.collect))


@pytest.mark.long
def test_reads_are_in_the_audit_log(secured: Secured) -> None:
    with secured.session(secured.token("gina", grant="SELECT ON TABLE hr.pay")) as reader:
        assert rows(reader.table("hr.pay")) == [(7,)]
    eventually("the entry", lambda: "gina" in secured.admin("audit", "--user", "gina", "--object", "hr.pay"))
