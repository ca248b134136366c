# mypy: allow-untyped-decorators
"""Tables with names: their writers, and spark.catalog."""

from typing import Any

import pytest
from harness import SHARED, Weir, connect, rows
from pyspark import errors
from pyspark.sql import functions as F


def test_location_names_a_folder(spark: Any, weir: Weir) -> None:
    create = "CREATE TABLE IF NOT EXISTS gold.t USING DELTA LOCATION 'data/t'"
    spark.sql(create)
    for start in (100, 200):
        spark.range(start, start + 1).write.format("delta").mode("append").save("data/t")
        spark.sql(create)
    assert "300" in weir.run("sql", "SELECT sum(id) FROM gold.t")
    assert spark.catalog.getTable("gold.t").tableType == "EXTERNAL"
    spark.sql("DROP TABLE gold.t")
    assert not spark.catalog.tableExists("gold.t")
    assert spark.sql("SELECT * FROM delta.`data/t`").count() == 2


def test_a_table_is_registered_before_its_first_write(spark: Any, weir: Weir) -> None:
    def register(name: str, more: str = "") -> None:
        spark.sql(f"CREATE TABLE {name} USING DELTA {more} LOCATION '{weir.folder / name}'")

    spark.conf.set("spark.sql.sources.default", "delta")
    writes: dict[str, Any] = {
        "by_path": lambda: spark.range(0).write.format("delta").save(str(weir.folder / "by_path")),
        "appended": lambda: spark.range(0).write.mode("append").saveAsTable("appended"),
        "gold.overwritten": lambda: spark.range(0).write.mode("overwrite").saveAsTable("gold.overwritten"),
        "declared": lambda: spark.sql("CREATE TABLE IF NOT EXISTS declared (id long)"),
        "located": lambda: spark.sql(f"CREATE TABLE located (id long) LOCATION '{weir.folder}/located'"),
    }
    for name, write in writes.items():
        register(name)
        for statement in "SELECT * FROM {}", "DESCRIBE {}", "INSERT INTO {} VALUES (1)":
            with pytest.raises(errors.AnalysisException, match="is registered at .* no Delta table: write it first"):
                spark.sql(statement.format(name)).collect()
        write()
        other = spark.sql("SELECT 'a' AS other").write.mode("append")
        with pytest.raises(errors.AnalysisException, match="DELTA_METADATA_MISMATCH"):
            other.saveAsTable(name)
        other.saveAsTable(name, mergeSchema=True)
        assert [row[0] for row in spark.sql(f"DESCRIBE {name}").collect()] == ["id", "other"]
        spark.sql(f"DROP TABLE {name}")
        assert rows(spark.read.load(str(weir.folder / name), "delta")) == [(None, "a")]

    register("never")
    with pytest.raises(errors.PySparkException, match="exists already"):
        register("never")
    with pytest.raises(errors.PySparkException, match="another location"):
        spark.sql(f"CREATE TABLE IF NOT EXISTS never (id long) LOCATION '{weir.folder}/elsewhere'")
    spark.sql("DROP TABLE never")
    with pytest.raises(errors.PySparkException, match="declare its columns"):
        register("commented", "COMMENT 'would be lost'")
    assert not spark.catalog.listTables() and not (weir.folder / "elsewhere").exists()


def test_a_relative_location_of_files_is_in_the_database(spark: Any, weir: Weir) -> None:
    spark.sql("CREATE TABLE a USING PARQUET LOCATION 'data/a' AS SELECT 1 AS id")
    spark.range(1).write.saveAsTable("gold.b", path="data/b")
    spark.sql("CREATE TABLE gold.c USING PARQUET LOCATION 'c' AS SELECT 1 AS id")
    for table, folder in {"a": "data/a", "gold.b": "gold/data/b", "gold.c": "gold/c"}.items():
        spark.sql(f"DROP TABLE {table}")
        assert spark.read.parquet(str(weir.lake / folder)).count() == 1


@pytest.mark.parametrize("flags", [["--spark-private", "--dialect", "spark"], SHARED])
def test_drop_keeps_external_tables_in_the_lake(weir: Weir, flags: list[str]) -> None:
    gold, kept = weir.lake / "gold", ["earlier", "located", "marked", "saved"]
    one = "AS SELECT 0::BIGINT AS id"
    weir.run("sql", f"CREATE TABLE gold.earlier LOCATION '{gold}/earlier' {one}; CREATE TABLE gold.marked {one}")
    (gold / "marked/_weir_external").touch()  # as docs/internals/format/catalog.md has it
    with weir.serve(*flags) as server, connect(server.remote()) as spark:
        spark.range(1).write.format("delta").save(f"{gold}/saved")
        spark.sql(f"CREATE TABLE gold.located USING DELTA LOCATION '{gold}/located' {one}")
        for name in kept:
            for columns in ("", "(id BIGINT)"):
                spark.sql(f"DROP TABLE IF EXISTS gold.{name.upper()}")
                spark.sql(f"CREATE TABLE gold.{name} {columns} USING DELTA LOCATION '{gold}/{name}'")
            assert spark.table(f"gold.{name}").count() == 1
        assert spark.catalog.getTable("gold.saved").tableType == "EXTERNAL"
        with pytest.raises(errors.AnalysisException):
            spark.sql(f"CREATE TABLE gold.saved (id STRING) USING DELTA LOCATION '{gold}/saved'")
        with pytest.raises(errors.UnsupportedOperationException, match="renaming"):
            spark.sql("ALTER TABLE gold.saved RENAME TO gold.moved")
        for drop in ("TABLE gold.managed", "DATABASE gold CASCADE"):
            spark.range(1).write.format("delta").saveAsTable("gold.new")
            spark.sql("ALTER TABLE gold.new RENAME TO gold.managed")
            spark.range(1).write.format("delta").mode("append").save(f"{gold}/managed")
            spark.sql(f"DROP {drop}")
            assert sorted(folder.name for folder in gold.iterdir()) == kept
    with weir.start("sql", "DROP TABLE gold.saved") as dropping:
        assert "_trash" in dropping.find(r"is dropped(.*)\n")


def test_mistakes_are_analysis_exceptions(spark: Any) -> None:
    spark.sql("CREATE TABLE t (n INT NOT NULL, k STRING) USING DELTA PARTITIONED BY (k)")
    spark.sql("CREATE TABLE plain (n INT) USING PARQUET")
    spark.sql("CREATE VIEW v AS SELECT * FROM t")
    merge = "MERGE INTO t USING (SELECT 1 AS n) s ON t.n = s.n WHEN"
    for statement, condition in {
        "UPDATE t SET z = 1": "UNRESOLVED_COLUMN",
        "UPDATE t SET n.x = 1": "no field x",
        "INSERT INTO t VALUES (1)": "DELTA_INSERT_COLUMN_ARITY_MISMATCH",
        "INSERT INTO t (z) VALUES (1)": "UNRESOLVED_COLUMN",
        "INSERT INTO t VALUES (array(1), 'a')": "DATATYPE_MISMATCH",
        "INSERT INTO t PARTITION (n = 1) VALUES ('a')": "NON_PARTITION_COLUMN",
        f"{merge} MATCHED THEN UPDATE SET *": "DELTA_MERGE_UNRESOLVED_EXPRESSION",
        f"{merge} NOT MATCHED THEN INSERT (z) VALUES (1)": "no column z",
        "DELETE FROM plain": "UNSUPPORTED_FEATURE.TABLE_OPERATION",
        "DELETE FROM v": "is a view",
        "OPTIMIZE t WHERE n = 1": "DELTA_NON_PARTITION_COLUMN_REFERENCE",
        "ALTER TABLE t ADD COLUMN n INT": "FIELD_ALREADY_EXISTS",
        "CREATE VIEW v AS SELECT 1 AS n": "TABLE_OR_VIEW_ALREADY_EXISTS",
        "DROP VIEW t": "WRONG_COMMAND_FOR_OBJECT_TYPE",
    }.items():
        with pytest.raises(errors.AnalysisException, match=condition):
            spark.sql(statement)
    with pytest.raises(errors.PySparkException, match="DELTA_NOT_NULL") as of_a_row:
        spark.sql("INSERT INTO t VALUES (NULL, 'a')")
    assert not isinstance(of_a_row.value, errors.AnalysisException)


def test_a_shared_server_gives_no_folder_a_second_name(weir: Weir) -> None:
    with weir.serve(*SHARED) as server, connect(server.remote()) as spark:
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
    assert rows(spark.sql("show current namespace;")) == [("spark_catalog", "shop")]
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
