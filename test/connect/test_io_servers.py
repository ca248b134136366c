# mypy: allow-untyped-decorators
"""JDBC and Hadoop's settings, with the servers of deploy/real/with.sh postgres mysql s3."""

import os
import uuid
from datetime import datetime
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from harness import Weir, eventually, rows
from pyspark.errors import AnalysisException, PySparkException
from pyspark.sql.connect.session import SparkSession

pytestmark = pytest.mark.long


@pytest.fixture(params=["postgresql", "mysql"])
def url(request: pytest.FixtureRequest) -> str:
    if request.param == "mysql":
        return f"jdbc:mysql://{os.environ['WEIR_MYSQL']}/sys?user=root"
    server = urlsplit(os.environ["WEIR_POSTGRES"])
    return f"jdbc:postgresql://{server.hostname}:{server.port}{server.path}?user={server.username}"


@pytest.fixture
def table() -> str:
    return "t" + uuid.uuid4().hex


def test_jdbc_keeps_types_and_values(spark: SparkSession, url: str, table: str) -> None:
    columns = r"""true b, 1S s, -2 i, 3L `Long One`, 0.5F f, 1e300 d, -12.50 n, 'it\'s \\ é' t, '' e, X'00FF' raw,
        date'2026-01-31' day, timestamp'2026-01-31 12:00:00.000001' at"""
    if "postgresql" in url:
        columns += r""", array('a"\\', null, 'NULL') list"""
    one = spark.sql("select " + columns)
    frame = one.unionByName(one.select("i"), allowMissingColumns=True)
    frame.write.jdbc(url, table)
    back = spark.read.jdbc(url, table)
    assert (back.dtypes, rows(back)) == (frame.dtypes, rows(frame))


def test_jdbc_reads_times_and_flags(spark: SparkSession, url: str, table: str) -> None:
    flag, true = ("tinyint(1)", "2") if "mysql" in url else ("bit(1)", "B'1'")
    for statement in f"create table {table} (a time, b {flag})", f"insert into {table} values ('10:30', {true})":
        spark.read.load(format="jdbc", url=url, query="select 1 a", sessionInitStatement=statement).collect()
    assert rows(spark.read.jdbc(url, table)) == [(datetime(1970, 1, 1, 10, 30), True)]


def test_jdbc_modes(spark: SparkSession, url: str, table: str) -> None:
    narrow = {"createTableColumnTypes": "id SMALLINT"}
    spark.range(2).write.jdbc(url, table, properties=narrow)
    stored = spark.read.jdbc(url, table)
    with pytest.raises(AnalysisException, match="already exists"):
        spark.range(9).write.jdbc(url, table)
    spark.range(9).write.jdbc(url, table, "ignore")
    stored.selectExpr("id + 2 as ID").write.jdbc(url, table, "append")
    last_is_bad = spark.range(300_000).selectExpr("if(id < 299999, 7, id) as id")
    for mode, options in ("append", {}), ("overwrite", narrow), ("overwrite", {"truncate": "true"}):
        with pytest.raises(PySparkException, match="(?i)out of range"):
            last_is_bad.write.jdbc(url, table, mode, options)
        assert rows(stored) == [(0,), (1,), (2,), (3,)]
    stored.where("id > 0").write.jdbc(url, table, "overwrite")
    assert rows(spark.read.jdbc(url, table, predicates=["id < 2", "id > 2"])) == [(1,), (3,)]
    assert rows(spark.read.load(format="jdbc", url=url, query=f"select count(*) as n from {table}")) == [(3,)]
    with pytest.raises(PySparkException, match="option color"):
        spark.read.jdbc(url, table, properties={"color": "red"}).collect()


def test_hadoop_settings_open_s3(weir: Weir, table: str) -> None:
    bucket, secret = Path(os.environ["WEIR_S3_DATA"]) / table, os.environ["AWS_SECRET_ACCESS_KEY"]
    bucket.mkdir()
    settings = {
        "impl": "org.apache.hadoop.fs.s3a.S3AFileSystem",
        "endpoint": urlsplit(os.environ["WEIR_S3_ENDPOINT"]).netloc,
        "connection.ssl.enabled": "false",
        "access.key": os.environ["AWS_ACCESS_KEY_ID"],
        "secret.key": "for the other buckets",
        f"bucket.{table}.secret.key": secret,
    }
    with weir.session() as spark:
        for key, value in settings.items():
            spark.conf.set("spark.hadoop.fs.s3a." + key, value)
        for form in "delta", "parquet", "json":
            path = f"s3a://{table}/{form}"
            with pytest.raises(AnalysisException, match="PATH_NOT_FOUND"):
                spark.read.load(path, form).collect()
            spark.sql("select 'x' v, 1 p").write.save(path, form, partitionBy="p")
            assert (bucket / form / "p=1").is_dir()
            assert rows(spark.read.load(path, form)) == [("x", 1)]
        for other in "delta#2", "delt%61":
            with pytest.raises(PySparkException, match="rename the folder"):
                spark.sql("select 'y' v, 2 p").write.save(f"s3a://{table}/{other}", "delta", "overwrite")
        with pytest.raises(PySparkException, match="encryption.algorithm"):
            spark.conf.set("spark.hadoop.fs.s3a.encryption.algorithm", "SSE-C")
        history = spark.table("information_schema.statements")
        eventually("the history", lambda: f"{table}/json" in str(history.collect()))
        assert secret not in str(history.collect())
