# mypy: allow-untyped-decorators
"""Readers and writers of Delta tables, and their paths."""

import json
import os
from pathlib import Path
from typing import Any

import pytest
from harness import SHARED, Weir, connect, rows
from pyspark.errors import AnalysisException, PySparkException
from pyspark.sql.connect.session import SparkSession


def save(spark: SparkSession, query: str, mode: str | None, **options: Any) -> None:
    spark.sql(query).write.save("t", "delta", mode, **options)


def load(spark: SparkSession, **options: Any) -> list[tuple[Any, ...]]:
    return rows(spark.read.load("t", "delta", **options))


def newest(table: Path, action: str) -> Any:
    lines = [line for entry in sorted(table.glob("_delta_log/*.json")) for line in entry.read_text().splitlines()]
    return [found[action] for found in map(json.loads, lines) if action in found][-1]


def test_modes_versions_and_changes(spark: SparkSession, tmp_path: Path) -> None:
    for missing in "t", "t.parquet":
        with pytest.raises(AnalysisException, match="PATH_NOT_FOUND"):
            spark.read.load(missing, "delta").count()
    save(spark, "select 1 a, 'x' b", None, **{"delta.enableChangeDataFeed": "true"})
    with pytest.raises(AnalysisException, match="DELTA_PATH_EXISTS"):
        save(spark, "select 9 a", None)
    save(spark, "select 9 a", "ignore")
    save(spark, "select 'y' B, 2 a", "append", userMetadata="second")
    assert newest(tmp_path / "t", "commitInfo")["userMetadata"] == "second"
    spark.read.load(f"file://{tmp_path}/t/", "delta").where("a = 2").select("a").write.save("t", "delta", "overwrite")
    assert "userMetadata" not in newest(tmp_path / "t", "commitInfo")
    assert load(spark) == [(2, None)]
    assert load(spark, versionAsOf=1) == rows(spark.read.load("t@v1", "delta")) == [(1, "x"), (2, "y")]
    for entry in tmp_path.glob("t/_delta_log/*.json"):  # The store's clock is ahead of the writer's.
        os.utime(entry, (0, entry.stat().st_mtime + 0.05))
    first = spark.sql(f"describe history delta.`{tmp_path}/t`").where("version = 0").collect()[0].timestamp
    assert load(spark, timestampAsOf=str(first)) == [(1, "x")]
    changes = load(spark, readChangeFeed=True, startingVersion=1, endingVersion=1)
    assert [row[:4] for row in changes] == [(2, "y", "insert", 1)]


def test_schema_is_enforced_merged_or_replaced(spark: SparkSession, tmp_path: Path) -> None:
    save(spark, "select 1 a, struct(1 x, 2 y) s", None, partitionBy="a", **{"delta.checkpointInterval": "7"})
    for query in "select '2' a", "select 2L a", "select 2 a, 3 c", "select struct(1 z) s":
        with pytest.raises(AnalysisException, match="overwriteSchema"):
            save(spark, query, "overwrite")
    with pytest.raises(AnalysisException, match="partitioned by"):
        save(spark, "select 2 a, 3 c", "append", mergeSchema=True, partitionBy="c")
    save(spark, "select 2 a, struct(4 y, 3 x) s, 5 c", "append", mergeSchema=True)
    assert load(spark) == [(1, (1, 2), None), (2, (3, 4), 5)]
    with pytest.raises(AnalysisException, match="mergeSchema"):
        save(spark, "select 6 d", "append")
    save(spark, "select 'one' a, 7 e", "overwrite", overwriteSchema=True, partitionBy="e")
    assert load(spark) == [("one", 7)]
    metadata = newest(tmp_path / "t", "metaData")
    assert (metadata["partitionColumns"], metadata["configuration"]) == (["e"], {"delta.checkpointInterval": "7"})


def test_partial_and_failed_overwrites(spark: SparkSession) -> None:
    with pytest.raises(PySparkException, match="violates replaceWhere"):
        save(spark, "select 1L p, 'old' v", "overwrite", replaceWhere="p = 0")
    save(spark, "select id p, 'old' v from range(3)", None, partitionBy="p")
    save(spark, "select 0L p, 'where' v", "overwrite", replaceWhere="p = 0")
    save(spark, "select 1L p, 'dynamic' v", "overwrite", partitionOverwriteMode="dynamic")
    good, bad = "select 2L p, 'new' v", "select id p, string(1 div (id - 2)) v from range(3)"
    failures: list[tuple[str, dict[str, Any]]] = [
        (bad, {}),
        (bad, {"overwriteSchema": True}),
        (good, {"replaceWhere": "p = 0"}),
        (good, {"replaceWhere": ""}),
        (good, {"replaceWere": "p = 2"}),
        (good, {"partitionOverwriteMode": "dynamc"}),
        (good, {"partitionOverwriteMode": "dynamic", "overwriteSchema": True, "partitionBy": "p"}),
    ]
    for query, options in failures:
        with pytest.raises(PySparkException):
            save(spark, query, "overwrite", **options)
        assert load(spark) == [(0, "where"), (1, "dynamic"), (2, "old")], options
    save(spark, good, "overwrite")
    assert load(spark) == [(2, "new")]


def test_a_transaction_is_written_once(spark: SparkSession) -> None:
    for version in 0, 0, 1, 1:
        save(spark, f"select {version} a", "append", txnAppId="loader", txnVersion=version)
    save(spark, "select 1 a", "append")
    assert load(spark) == [(0,), (1,), (1,)]


def test_a_shared_server_keeps_to_its_lake(weir: Weir) -> None:
    with weir.serve(*SHARED) as server, connect(server.remote()) as spark:
        spark.range(1).write.save("silver/numbers", "delta")
        assert rows(spark.table("silver.numbers")) == [(0,)]
        assert rows(spark.read.load(str(weir.lake / "silver/numbers"), "delta")) == [(0,)]
        for path in "../outside", str(weir.folder / "outside"):
            for form in "delta", "csv":
                with pytest.raises(PySparkException, match="weir run"):
                    spark.range(1).write.save(path, form)
        with pytest.raises(PySparkException, match="weir run"):
            spark.conf.set("spark.hadoop.fs.s3a.access.key", "key")
        with pytest.raises(PySparkException, match="weir run"):
            spark.read.jdbc(f"jdbc:postgresql://{weir.env['WEIR_JOB_MANAGER']}/closed", "t").count()
    assert not (weir.folder / "outside").exists()
