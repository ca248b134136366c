# mypy: allow-untyped-decorators
"""Tables with names: their writers, and spark.catalog."""

from typing import Any

import pytest
from harness import Weir, connect, rows
from pyspark import errors
from pyspark.sql import functions as F


def test_location_names_a_folder(spark: Any, weir: Weir) -> None:
    create = "CREATE TABLE IF NOT EXISTS gold.t USING DELTA LOCATION 'data/t'"
    with pytest.raises(errors.AnalysisException, match="no Delta table"):
        spark.sql(create)
    for start in (100, 200):
        spark.range(start, start + 1).write.format("delta").mode("append").save("data/t")
        spark.sql(create)
    assert "300" in weir.run("sql", "SELECT sum(id) FROM gold.t")
    assert spark.catalog.getTable("gold.t").tableType == "EXTERNAL"
    spark.sql("DROP TABLE gold.t")
    assert not spark.catalog.tableExists("gold.t")
    assert spark.sql("SELECT * FROM delta.`data/t`").count() == 2


def test_the_folder_that_a_name_means_is_never_external(spark: Any, weir: Weir) -> None:
    folder = weir.lake / "gold/t"
    spark.range(1).write.format("delta").save(str(folder))
    spark.sql(f"CREATE TABLE gold.t USING DELTA LOCATION '{folder}'")
    assert spark.catalog.getTable("gold.t").tableType == "MANAGED"
    with weir.start("sql", "DROP TABLE gold.t") as drop:
        assert "_trash" in drop.find(r"is dropped(.*)\n")
    assert not folder.exists()


def test_a_shared_server_gives_no_folder_a_second_name(weir: Weir) -> None:
    with weir.serve("--spark-listen", "127.0.0.1:0") as server, connect(server.remote()) as spark:
        spark.range(2).write.format("delta").save("gold/t")
        spark.sql("CREATE TABLE gold.t USING DELTA LOCATION 'gold/t'")
        assert spark.sql("SELECT * FROM gold.t JOIN delta.`gold/t` p USING (id)").count() == 2
        for location in ("gold/t", weir.folder / "outside"):
            with pytest.raises(errors.PySparkException, match="weir run"):
                spark.sql(f"CREATE TABLE other USING DELTA LOCATION '{location}'")


@pytest.mark.parametrize("kind", ["delta", "parquet"])
@pytest.mark.parametrize("options", [{}, {"path": "data/t"}])
def test_save_as_table(spark: Any, kind: str, options: dict[str, str]) -> None:
    def save(items: str, mode: str) -> None:
        spark.sql(f"SELECT {items}").write.saveAsTable("t", kind, mode, "k", **options)

    save("1 AS n, 2 AS k", "error")
    with pytest.raises(errors.AnalysisException, match="TABLE_OR_VIEW_ALREADY_EXISTS"):
        save("0 AS n, 0 AS k", "error")
    save("0 AS n, 0 AS k", "ignore")
    save("4 AS k, 3 AS n", "append")
    spark.sql("SELECT 5 AS k, 6 AS n").write.insertInto("t")
    with pytest.raises(errors.PySparkException, match="broken"):
        save("CAST(raise_error('broken') AS INT) AS n, 0 AS k", "overwrite")
    with pytest.raises(errors.AnalysisException, match=f"has the format {kind}"):
        spark.range(1).write.saveAsTable("t", "json", "overwrite")
    assert rows(spark.table("t")) == [(1, 2), (3, 4), (5, 6)]
    save("7 AS n, 8 AS k", "overwrite")
    assert rows(spark.table("t")) == [(7, 8)]
    assert spark.catalog.getTable("t").tableType == ("EXTERNAL" if options else "MANAGED")


def test_write_to_and_merge_into(spark: Any) -> None:
    def frame(*values: tuple[str, int]) -> Any:
        return spark.createDataFrame(list(values), "k string, n int")

    with pytest.raises(errors.AnalysisException, match="TABLE_OR_VIEW_NOT_FOUND"):
        frame(("a", 1)).writeTo("t").append()
    with pytest.raises(errors.UnsupportedOperationException, match="iceberg"):
        frame(("a", 1)).writeTo("t").using("iceberg").create()
    frame(("a", 1), ("b", 1)).writeTo("t").partitionedBy("k").tableProperty("team", "sales").create()
    frame(("c", 1)).select("n", "k").writeTo("t").append()
    frame(("a", 2)).writeTo("t").overwritePartitions()
    frame(("b", 3)).writeTo("t").overwrite(F.col("k") == "b")
    merge = frame(("c", 3), ("d", 5)).alias("s").mergeInto("t", F.expr("t.k = s.k"))
    merge.whenMatched().update({"n": F.expr("t.n + s.n")}).whenNotMatched().insertAll().merge()
    assert rows(spark.table("t")) == [("a", 2), ("b", 3), ("c", 4), ("d", 5)]
    assert spark.catalog.getTableProperties("t")["team"] == "sales"
    frame(("a", 6)).write.insertInto("t", overwrite=True)
    assert rows(spark.table("t")) == [("a", 6)]
    spark.range(1).writeTo("t").createOrReplace()
    assert rows(spark.table("t")) == [(0,)]


def test_stored_as_overwrites_only_its_partitions(spark: Any) -> None:
    spark.sql("CREATE TABLE t (n INT) PARTITIONED BY (k INT) STORED AS PARQUET")
    for k in (1, 2):
        spark.sql(f"INSERT OVERWRITE t VALUES (0, {k})")
    assert rows(spark.table("t")) == [(0, 1), (0, 2)]


def test_catalog(spark: Any) -> None:
    catalog = spark.catalog
    spark.sql("CREATE TABLE shop.t (n INT COMMENT 'pieces', k STRING) USING DELTA PARTITIONED BY (k) COMMENT 'stock'")
    spark.sql("CREATE VIEW shop.v AS SELECT n FROM shop.t")
    spark.sql("CREATE FUNCTION shop.twice(n INT) RETURN 2 * n")
    spark.createDataFrame([(1,)], "a int").createTempView("mine")
    assert [d.name for d in catalog.listDatabases()] == ["default", "shop"]
    assert [catalog.databaseExists(name) for name in ("spark_catalog.SHOP", "other")] == [True, False]
    assert [catalog.tableExists(name) for name in ("shop.t", "mine", "t", "other.t")] == [True, True, False, False]
    assert [catalog.functionExists(name) for name in ("count", "shop.twice", "twice")] == [True, True, False]
    catalog.setCurrentDatabase("shop")
    assert catalog.currentDatabase() == "shop"
    assert [tuple(table) for table in catalog.listTables()] == [
        ("t", "spark_catalog", ["shop"], "stock", "MANAGED", False),
        ("v", "spark_catalog", ["shop"], None, "VIEW", False),
        ("mine", None, [], None, "TEMPORARY", True),
    ]
    shown = spark.sql("SHOW TABLES LIKE 't|m*'").select("namespace", "tableName", "isTemporary")
    assert rows(shown) == [("", "mine", True), ("shop", "t", False)]
    assert [c[:5] for c in catalog.listColumns("t")] == [
        ("n", "pieces", "int", True, False),
        ("k", None, "string", True, True),
    ]
    assert catalog.createTable("made", schema=spark.table("mine").schema).columns == ["a"]
    catalog.dropTable("made")
    with pytest.raises(errors.AnalysisException, match="TABLE_OR_VIEW_NOT_FOUND"):
        catalog.getTable("made")
