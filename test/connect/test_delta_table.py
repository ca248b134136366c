# mypy: allow-untyped-decorators
"""The methods of DeltaTable."""

from datetime import date
from pathlib import Path
from typing import Any

import pytest
from delta.tables import DeltaTable
from harness import Weir, rows
from pyspark import errors
from pyspark.sql import Window
from pyspark.sql import functions as F


@pytest.fixture
def stock(spark: Any) -> Any:
    spark.createDataFrame([(1, 10), (2, 20), (3, 30)], "id int, n int").write.format("delta").save("data/stock")
    return DeltaTable.forPath(spark, "data/stock")


def test_merge_runs_each_clause_and_commits_once(spark: Any, stock: Any) -> None:
    changes = spark.createDataFrame([(1, 5), (2, 0), (4, 40), (5, 0)], "id int, n int")
    metrics = (
        stock.alias("t")
        .merge(changes.alias("s"), "t.id = s.id")
        .whenMatchedDelete("s.n = 0")
        .whenMatchedUpdate(set={"t.n": F.col("t.n") + changes.n})
        .whenNotMatchedInsert(condition="n > 0", values={"id": "id", "n": "s.n"})
        .whenNotMatchedBySourceUpdate(set={"n": "-n"})
        .execute()
    )
    counts = {"num_affected_rows": 4, "num_updated_rows": 2, "num_deleted_rows": 1, "num_inserted_rows": 1}
    assert metrics.first().asDict() == counts
    assert rows(stock.toDF()) == [(1, 15), (3, -30), (4, 40)]
    last = stock.history(1).first()
    assert (last.version, last.operation, last.operationMetrics["numTargetRowsUpdated"]) == (1, "MERGE", "2")
    assert last.operationMetrics["numOutputRows"] == "3"

    wider = changes.alias("s").where("id = 5").withColumn("shop", F.lit("Bern"))
    upsert = stock.merge(wider, stock.toDF().id == F.col("s.id")).whenMatchedUpdateAll().whenNotMatchedInsertAll()
    upsert.execute()
    assert stock.toDF().columns == ["id", "n"]
    upsert.withSchemaEvolution().execute()
    assert rows(stock.toDF().where("id > 3")) == [(4, 40, None), (5, 0, "Bern")]


def test_a_wrong_merge_changes_nothing(spark: Any, stock: Any) -> None:
    def merge(on: str = "t.id = s.id") -> Any:
        return stock.alias("t").merge(spark.createDataFrame([(1, 1), (1, 2)], "id int, n int").alias("s"), on)

    for builder, message in [
        (merge().whenMatchedUpdateAll(), "DELTA_MULTIPLE_SOURCE_ROW_MATCHING_TARGET_ROW_IN_MERGE.*id = 1"),
        (merge("id = id").whenMatchedDelete(), "AMBIGUOUS_REFERENCE"),
        (merge().whenNotMatchedInsert(values={"id": "t.id"}), "UNRESOLVED_COLUMN"),
        (merge().whenMatchedUpdate(set={}), "without columns"),
        (merge(), "DELTA_MERGE_MISSING_WHEN"),
    ]:
        with pytest.raises(errors.PySparkException, match=message):
            builder.execute()
    assert stock.history().count() == 1
    assert DeltaTable.isDeltaTable(spark, "data/stock")
    assert not DeltaTable.isDeltaTable(spark, "data/other")
    with pytest.raises(errors.AnalysisException, match="DELTA_MISSING_DELTA_TABLE"):
        DeltaTable.forPath(spark, "data/other").delete()


def test_changes_and_maintenance(spark: Any, stock: Any, tmp_path: Path) -> None:
    assert rows(stock.update("id < 3", {"n": "n + 1"})) == [(2,)]
    assert rows(stock.delete(F.col("id") == 1)) == [(1,)]
    assert rows(stock.toDF()) == [(2, 21), (3, 30)]
    assert rows(stock.cloneAtVersion(1, "data/copy").toDF()) == [(1, 11), (2, 21), (3, 30)]
    assert stock.restoreToVersion(0).first().num_restored_files == 1
    spark.sql("INSERT INTO delta.`data/stock` VALUES (4, 40)")
    assert stock.optimize().executeCompaction().first().metrics["numFilesRemoved"] == 2
    with pytest.raises(errors.PySparkException, match="(?i)retention|retain"):
        stock.vacuum(0)
    spark.conf.set("spark.databricks.delta.retentionDurationCheck.enabled", "false")
    doomed = spark.sql("VACUUM 'data/stock' RETAIN 0 HOURS DRY RUN").collect()
    files = [Path(row.path.removeprefix("file:")) for row in doomed]
    assert {file.exists() for file in files} == {True}
    stock.vacuum(0)
    assert {file.exists() for file in files} == {False}
    assert rows(stock.toDF()) == [(1, 10), (2, 20), (3, 30), (4, 40)]
    stock.generate("symlink_format_manifest")
    assert (tmp_path / "data/stock/_symlink_format_manifest").is_dir()
    stock.upgradeTableProtocol(1, 3)
    detail = stock.detail().first()
    assert (detail.name, detail.numFiles, detail.minWriterVersion, detail.partitionColumns) == (None, 1, 3, [])
    stock.addFeatureSupport("deletionVectors")
    assert "deletionVectors" in stock.detail().first().tableFeatures
    with pytest.raises(errors.UnsupportedOperationException, match="DropFeatureSupport"):
        stock.dropFeatureSupport("deletionVectors")


def test_builder_and_conversion(spark: Any, tmp_path: Path) -> None:
    def build(builder: Any) -> Any:
        builder.tableName("gold.days").location("data/days").addColumn("day", "DATE", nullable=False)
        builder.addColumn("y", "INT", generatedAlwaysAs="year(day)").partitionedBy("y")
        return builder.property("team", "sales").comment("by day").execute()

    table = build(DeltaTable.create(spark))
    spark.sql("INSERT INTO gold.days (day) VALUES (DATE '2026-01-31')")
    with pytest.raises(errors.AnalysisException, match="TABLE_OR_VIEW_ALREADY_EXISTS"):
        build(DeltaTable.create(spark))
    assert rows(build(DeltaTable.createIfNotExists(spark)).toDF()) == [(date(2026, 1, 31), 2026)]
    detail = table.detail().first()
    assert (detail.location, detail.description) == (f"file:{tmp_path}/data/days", "by day")
    assert (detail.partitionColumns, detail.properties["team"]) == (["y"], "sales")
    assert build(DeltaTable.replace(spark)).toDF().count() == 0

    spark.sql("INSERT OVERWRITE DIRECTORY 'data/plain/k=7' USING PARQUET SELECT 1 AS id")
    assert rows(DeltaTable.convertToDelta(spark, "parquet.`data/plain`", "k int").toDF()) == [(1, 7)]


def test_a_script_describes_a_table_at_once(weir: Weir) -> None:
    (weir.folder / "job.py").write_text("""
from pyspark.sql import SparkSession
from delta import DeltaTable
spark = SparkSession.builder.getOrCreate()
spark.range(1).write.format("delta").save("t")
table = DeltaTable.forPath(spark, "t")
history, detail = table.history(), table.detail()
table.delete()
print(history.count(), detail.first().numFiles, [row.version for row in table.history(1).collect()])
""")
    assert weir.run("run", "job.py") == "1 1 [1]\n"


def test_filters_skip_files(spark: Any, capsys: pytest.CaptureFixture[str]) -> None:
    days = spark.range(3).selectExpr("id", "date_add('2026-01-01', int(id)) AS day", "struct(id AS a) AS s")
    days.write.format("delta").partitionBy("day").saveAsTable("t", path="data/t")
    table = spark.read.format("delta").load("data/t")
    table.createTempView("temporary")
    spark.sql("CREATE VIEW stored AS SELECT day, id FROM t")
    for frame, files in [
        (table, 1),
        (DeltaTable.forName(spark, "t").toDF().alias("x"), 1),
        (spark.table("temporary"), 1),
        (spark.sql("SELECT * FROM stored"), 1),
        (table.withColumn("x", F.col("s.a") + 1).withColumn("y", F.col("x") * 2).where("y > 0"), 1),
        (table.toDF("day", "id", "s").distinct().toDF("id", "day", "s"), 1),
        (table.groupBy("id", "day").count().join(spark.range(9), "id", "left"), 1),
        (table.limit(9), 3),
        (table.withColumn("n", F.row_number().over(Window.orderBy("id"))), 3),
    ]:
        for condition in (F.col("id") == 2, F.col("day") > "2026-01-02"):
            frame.where(condition).explain()
            assert f" {files} of 3 files" in capsys.readouterr().out
        assert rows(frame.where("id = 2").select("day")) == [(date(2026, 1, 3),)]
