# mypy: allow-untyped-decorators
"""Temporary views, spark.sql and the cache."""

import gc
import uuid
from typing import Any

import pytest
from harness import Weir, connect, rows
from pyspark import errors
from pyspark.sql import functions as F


def test_a_dataframe_keeps_the_views_that_it_was_made_from(spark: Any) -> None:
    spark.range(1).createTempView("v")
    spark.sql("CREATE TEMPORARY VIEW follower (n) AS SELECT id FROM v")
    first = spark.sql("SELECT v.id + :step AS id FROM V;", {"step": 1})
    first.createOrReplaceTempView("v")
    second = spark.table("v").withColumn("id", F.col("v.id") + 10)
    second.createOrReplaceTempView("v")
    assert rows(spark.sql("SELECT n FROM follower")) == [(11,)]
    assert rows(spark.sql("WITH v AS (SELECT id * 2 AS id FROM v) SELECT id, n FROM v, follower")) == [(22, 11)]
    with pytest.raises(errors.AnalysisException, match="TEMP_TABLE_OR_VIEW_ALREADY_EXISTS"):
        first.createTempView("v")
    with pytest.raises(errors.AnalysisException, match="RECURSIVE_VIEW"):
        spark.sql("CREATE OR REPLACE TEMPORARY VIEW v AS SELECT * FROM follower")
    assert [spark.catalog.dropTempView("v") for _ in range(2)] == [True, False]
    assert (rows(first), rows(second)) == ([(1,)], [(11,)])
    with pytest.raises(errors.AnalysisException, match="TABLE_OR_VIEW_NOT_FOUND"):
        spark.sql("SELECT * FROM v")
    first.createGlobalTempView("g")
    assert rows(spark.sql("SELECT g.id FROM global_temp.g")) == [(1,)]


def test_statements_run_once_and_at_once(spark: Any) -> None:
    assert spark.sql("CREATE DATABASE shop LOCATION 'elsewhere'").collect() == []
    spark.sql("USE shop")
    spark.sql("CREATE TABLE t (id BIGINT) USING DELTA")
    query = spark.sql("SELECT * FROM t")
    spark.table("t").createTempView("whole")
    spark.table("t").where("id > 0").createTempView("part")
    spark.sql("USE default")
    merge = "MERGE INTO whole USING {new} s ON whole.id < 0 WHEN NOT MATCHED THEN INSERT *"
    merged = spark.sql(merge, new=spark.range(2))
    assert rows(merged) == [(2, 0, 0, 2)]
    with pytest.raises(errors.PySparkException, match="temporary view"):
        spark.sql("DELETE FROM part")
    assert rows(query) == [(0,), (1,)]
    with pytest.raises(errors.UnsupportedOperationException, match="transactions"):
        spark.sql("BEGIN")


def test_set_and_reset_are_spark_conf(spark: Any) -> None:
    assert rows(spark.sql("SET my.since = 2026-01-31 10:00;")) == [("my.since", "2026-01-31 10:00")]
    spark.sql("SET TIME ZONE 'Asia/Tokyo'")
    assert spark.conf.get("spark.sql.session.timeZone") == "Asia/Tokyo"
    assert rows(spark.sql("SELECT '${my.since}' -- ${unset}")) == [("2026-01-31 10:00",)]
    spark.sql("RESET")
    assert spark.sql("SET spark.sql.session.timeZone").first().value == "UTC"
    with pytest.raises(errors.IllegalArgumentException, match="names no setting"):
        spark.sql("SELECT '${my.since}'")


def with_key(frame: Any) -> Any:
    """Unlike uuid(), a UDF gives other values in each action, so they show whether the rows were computed again."""
    return frame.withColumn("key", F.udf(lambda _: uuid.uuid4().hex).asNondeterministic()(frame.columns[0]))


def test_all_readers_of_a_cached_dataframe_agree(spark: Any) -> None:
    frame = with_key(spark.range(3)).orderBy(F.desc("id"))
    assert rows(frame) != rows(frame)
    frame.createTempView("earlier")
    frame.cache().createTempView("later")
    frame.write.format("delta").saveAsTable("stored")
    want = rows(spark.table("stored"))
    assert frame.is_cached
    assert [tuple(row) for row in frame.collect()] == want[::-1]
    assert rows(frame.where(frame.id == 1).select(frame.key)) == [want[1][1:]]
    assert frame.join(frame, "key").count() == 3
    assert rows(spark.sql("SELECT * FROM earlier")) == rows(spark.table("later")) == want
    assert rows(spark.sql("DELETE FROM stored WHERE key IN (SELECT key FROM earlier)")) == [(3,)]
    assert rows(with_key(spark.range(3)).orderBy(F.desc("id")).cache()) != want
    assert frame.select("key").cache().where("id > 0").count() == 2
    assert not frame.unpersist().is_cached
    assert rows(spark.table("later")) != want


def test_a_cache_ends_when_the_session_changes_what_it_read(spark: Any, weir: Weir) -> None:
    spark.sql("CREATE TABLE t USING DELTA LOCATION 'data/t' AS SELECT 1 AS id")
    inner = with_key(spark.read.format("delta").load("data/t")).cache()
    outer = inner.where("id > 0").cache()
    want = rows(outer)
    weir.run("sql", "INSERT INTO t VALUES (2)")
    assert rows(inner) == rows(outer) == want
    spark.catalog.refreshTable("t")
    assert outer.count() == 2
    spark.sql("INSERT INTO t VALUES (3)")
    assert outer.count() == 3
    assert rows(inner) == rows(outer)


def test_a_cache_of_files_ends_when_the_session_writes_there(spark: Any) -> None:
    spark.range(1).write.parquet("data/p")
    frame = with_key(spark.read.parquet("data/p")).cache()
    want = rows(frame)
    frame.write.parquet("data/p2")
    assert rows(frame) == want
    spark.range(1).write.mode("append").parquet("data/p")
    assert frame.count() == 2


def test_cached_views_and_checkpoints(spark: Any) -> None:
    spark.range(1).createTempView("base")
    spark.sql("CACHE TABLE keyed AS SELECT uuid() AS key FROM base")
    assert spark.catalog.isCached("keyed")
    assert rows(spark.table("keyed")) == rows(spark.sql("SELECT * FROM keyed"))
    spark.range(2).createOrReplaceTempView("base")
    assert spark.table("keyed").count() == 2
    spark.catalog.cacheTable("keyed")
    want = rows(spark.table("keyed"))
    fixed = spark.table("keyed").localCheckpoint()
    fixed.createTempView("fixed")
    del fixed
    gc.collect()
    spark.catalog.clearCache()
    assert rows(spark.table("keyed")) != want
    assert rows(spark.table("fixed")) == want


def test_a_session_keeps_only_what_the_script_can_still_use(weir: Weir) -> None:
    def files(pattern: str) -> int:
        gc.collect()
        spark.range(1).collect()
        return len(list(temp.rglob(pattern)))

    def batch(n: int) -> Any:
        local = spark.createDataFrame([(n,)], "n int").withColumn("m", F.udf(lambda x: x + n, "int")("n"))
        with_key(local).cache().createOrReplaceTempView("v")
        spark.table("v").localCheckpoint().createOrReplaceTempView("fixed")
        table = spark.table("v").select("m")
        assert table.columns == ["m"]  # which looks up the view, as weir run does at once
        return spark.sql("SELECT v.m FROM v JOIN fixed USING (key)"), table

    temp = weir.folder / "temp"
    temp.mkdir()
    with weir.serve("--spark-private", "--dialect", "spark", "--temp", temp) as s, connect(s.remote()) as spark:
        first = batch(1)
        for n in (2, 3, 4):
            batch(n)
            assert files("kept-*") == 6  # the rows, the cache and the checkpoint of the first and the last
        assert [rows(frame) for frame in first] == [[(2,)], [(2,)]]
        del first
        assert files("kept-*") == 3

        spark.range(9).write.format("delta").option("delta.enableDeletionVectors", "true").saveAsTable("t")
        spark.sql("DELETE FROM t WHERE id > 0")
        spark.sql("CREATE FUNCTION twice(n BIGINT) RETURN 2 * n")
        query = spark.sql("SELECT twice(m + t.id) FROM v, t JOIN t VERSION AS OF 0 old USING (id)")
        assert rows(query) == [(16,)]
        assert files("files/*") > 0
        for _ in range(1000):  # trimEvery
            spark.conf.set("my.key", "a")
        assert files("files/*") == 0
        assert rows(query) == [(16,)]


def test_a_list_of_files_ends_with_its_last_reader(spark: Any, weir: Weir) -> None:
    def count() -> int:
        gc.collect()
        return spark.sql(f"SELECT * FROM read_files('{folder}', {options})").count()

    folder = weir.folder / "lines"
    folder.mkdir()
    (folder / "a").write_text("a")
    frame = spark.read.text(str(folder))
    options = f"reader => 'spark', format => 'text', snapshot => '{frame._plan._plan_id}'"
    frame.createTempView("v")
    del frame
    (folder / "b").write_text("b")
    assert count() == 1
    spark.catalog.dropTempView("v")
    assert count() == 2
