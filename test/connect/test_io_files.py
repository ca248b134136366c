# mypy: allow-untyped-decorators
"""Readers and writers of Parquet, CSV, JSON and text. Real Spark must give the answers of the shared checks too."""

import json
from datetime import date
from pathlib import Path
from typing import Any

import pytest
from harness import rows
from pyspark.errors import AnalysisException, PySparkException
from pyspark.sql.connect import functions as F
from pyspark.sql.connect.session import SparkSession

# Each case is a format, a text, options, the columns and the sorted rows.
READS: list[tuple[str, str, dict[str, Any], str, list[tuple[Any, ...]]]] = [
    ("csv", "a;b\r\n\r\n1;2", {}, "_c0:string", [("1;2",), ("a;b",)]),
    (
        "csv",
        "\ufeffn,x,X,\n007,1,2026-01-31,true\n#no\n8,1.5,,NA\n",
        {"header": True, "inferSchema": True, "comment": "#", "nullValue": "NA"},
        "n:int,x1:double,X2:date,_c3:boolean",
        [(7, 1.0, date(2026, 1, 31), True), (8, 1.5, None, None)],
    ),
    (
        "csv",
        "1,a\n2\n3,c,d\nx,e\n",
        {"schema": "n int, s string, _corrupt_record string"},
        "n:int,s:string,_corrupt_record:string",
        [(1, "a", None), (2, None, "2"), (3, "c", "3,c,d"), (None, "e", "x,e")],
    ),
    ("csv", "1\nx\n3\n", {"schema": "n int", "mode": "DROPMALFORMED"}, "n:int", [(1,), (3,)]),
    ("csv", "31/01/2026\n", {"schema": "d date", "dateFormat": "dd/MM/yyyy"}, "d:date", [(date(2026, 1, 31),)]),
    ("csv", '"a\n\n""b"""\nc\n', {"multiLine": True, "escape": '"'}, "_c0:string", [('a\n\n"b"',), ("c",)]),
    (
        "json",
        '{"b": 1, "a": {"x": [1]}}\n[{"b": 2.5}, {"c": null}]\nbad\n',
        {},
        "_corrupt_record:string,a:struct<x:array<bigint>>,b:double,c:string",
        [("bad", None, None, None), (None, None, 2.5, None), (None, None, None, None), (None, ([1],), 1.0, None)],
    ),
    ("json", '{"a": "x", "b": 1}\n', {"schema": "a int, b string"}, "a:int,b:string", [(None, "1")]),
    ("json", '{"a": 1}\nbad\n', {"mode": "DROPMALFORMED"}, "a:bigint", [(1,)]),
    ("json", '[\n{"a": 1},\n{"a": "x"}\n]\n', {"multiLine": True}, "a:string", [("1",), ("x",)]),
    ("json", '{"a": 1.50, "b": [1, 2]}', {"schema": "a string, b string"}, "a:string,b:string", [("1.50", "[1, 2]")]),
    ("csv", "1.5,1\nnan,Inf", {"inferSchema": True}, "_c0:string,_c1:double", [("1.5", 1), ("nan", float("inf"))]),
    ("csv", 'nan,"a""', {"schema": "x double, s string"}, "x:double,s:string", [(None, 'a"')]),
    ("csv", "€;b", {"encoding": "ISO-8859-1", "lineSep": ";"}, "_c0:string", [("b",), ("â\x82¬",)]),
    ("csv", "1", {"schema": "a int", "modifiedAfter": "2020-01-01T00:00:00"}, "a:int", [(1,)]),
    ("csv", "1", {"schema": "a int", "modifiedBefore": "2020-01-01T00:00:00"}, "a:int", []),
    ("json", "", {"schema": "a int"}, "a:int", []),
    ("text", "a\n\nb\r", {}, "value:string", [("",), ("a",), ("b",)]),
    ("text", "a\nb\n", {"wholetext": True}, "value:string", [("a\nb\n",)]),
]


def test_records(spark: SparkSession, tmp_path: Path) -> None:
    for i, (form, text, options, columns, want) in enumerate(READS):
        file = tmp_path / f"{i}.{form}"
        file.write_bytes(text.encode())
        frame = spark.read.load(str(file), form, **options)
        assert (frame.schema.simpleString(), rows(frame)) == (f"struct<{columns}>", want), text
    with pytest.raises(PySparkException, match=r"3\.csv"):
        spark.read.csv(str(tmp_path / "3.csv"), "n int", mode="FAILFAST").collect()
    for missing in "none", "none/*.csv", "*.none":
        with pytest.raises(AnalysisException, match="PATH_NOT_FOUND"):
            spark.read.csv(str(tmp_path / missing)).collect()
    assert rows(spark.read.json(spark.sql("""select '{"a": 1}' value"""))) == [(1,)]


@pytest.mark.parametrize("form", ["parquet", "csv", "json"])
def test_partitions_and_modes(spark: SparkSession, tmp_path: Path, form: str) -> None:
    out = str(tmp_path / "out")

    def save(values: str, mode: str | None, **options: str) -> None:
        spark.sql(f"select * from values {values} t(p, q, v)").write.save(out, form, mode, ["p", "q"], **options)

    save("(1, 'a/b', 'one'), (2, null, 'two')", None)
    assert (tmp_path / "out/p=1/q=a%2Fb").is_dir()
    with pytest.raises(AnalysisException, match="PATH_ALREADY_EXISTS"):
        save("(9, 'x', 'no')", None)
    save("(9, 'x', 'no')", "ignore")
    save("(3, 'c', 'old')", "append")
    save("(3, 'c', 'new')", "overwrite", partitionOverwriteMode="dynamic")
    assert rows(spark.read.load(out, form)) == [("new", 3, "c"), ("one", 1, "a/b"), ("two", 2, None)]
    assert rows(spark.read.load(out + "/p=3", form)) == [("new", "c")]
    assert rows(spark.read.load(out + "/p=3/*", form)) == [("new",)]
    some = spark.read.load([out + "/p=1", out + "/p=3"], form, "p string, v string", basePath=out)
    assert rows(some) == [("new", "3", "c"), ("one", "1", "a/b")]
    assert rows(spark.read.load(out, form, recursiveFileLookup=True)) == [("new",), ("one",), ("two",)]
    save("(4, 'd', 'all')", "overwrite")
    assert [folder.name for folder in Path(out).glob("p=*")] == ["p=4"]


@pytest.mark.parametrize("form", ["parquet", "text"])
def test_file_names(spark: SparkSession, tmp_path: Path, form: str) -> None:
    for name in "a b", "c":
        spark.sql(f"select '{name}' value").write.save(str(tmp_path / "in" / name), form)
    files = sorted(tmp_path.glob("in/*/part-*"))
    frame = spark.read.load(str(tmp_path / "in/*"), form)
    named = frame.select(F.upper("value").alias("v")).where("v > ''").withColumn("file", F.input_file_name())
    assert rows(named) == [(file.parent.name.upper(), file.as_uri()) for file in files]
    assert rows(frame.select("*", "_metadata.file_name")) == [(file.parent.name, file.name) for file in files]
    assert sorted(frame.inputFiles()) == [file.as_uri() for file in files]


def test_long_files_keep_their_order_and_late_types(spark: SparkSession, tmp_path: Path) -> None:
    want = [(i, 0.5 if i == 5000 else 1, "x" if i == 29_000 else "2") for i in range(30_000)]
    texts = {
        "csv": "a,b,c\n" + "".join(f"{a},{b},{c}\n" for a, b, c in want),
        "json": "".join(json.dumps({"a": a, "b": b, "c": 2 if c == "2" else c}) + "\n" for a, b, c in want),
    }
    for form, text in texts.items():
        file = tmp_path / f"long.{form}"
        file.write_text(text)
        found = spark.read.load(str(file), form, header=True, inferSchema=True).toArrow()
        assert list(zip(*found.to_pydict().values(), strict=True)) == want
        with pytest.raises(PySparkException, match=file.name):
            spark.read.load(str(file), form, "a int, b int, c string", header=True, mode="FAILFAST").collect()


def test_text_is_written_in_order(spark: SparkSession, tmp_path: Path) -> None:
    spark.range(3).orderBy(F.desc("id")).withColumn("x", F.lit(None)).write.json("out", lineSep=";")
    assert [file.read_text() for file in tmp_path.glob("out/part-*")] == ['{"id":2};{"id":1};{"id":0};']


def test_a_dataframe_keeps_its_files(spark: SparkSession) -> None:
    spark.range(1).write.parquet("out")
    old = spark.read.parquet("out")
    old.createTempView("old")
    new = spark.range(3).join(old, "id", "anti")
    new.write.parquet("out", "append")
    assert (spark.read.parquet("out").count(), new.count(), spark.table("old").count()) == (3, 2, 1)
    spark.catalog.refreshTable("old")
    assert spark.table("old").count() == 3
    spark.range(5).write.parquet("out", "overwrite")
    assert old.count() == 5


def test_only_the_committed_files_of_a_stream_are_read(spark: SparkSession, real: SparkSession, tmp_path: Path) -> None:
    source, out = str(tmp_path / "in"), tmp_path / "out"
    real.range(0, 5, 1, 5).selectExpr("id", "'a /b' k").write.json(source)
    real.conf.set("spark.sql.streaming.fileSink.log.compactInterval", "3")
    stream = real.readStream.option("maxFilesPerTrigger", 1).json(source, "id int, k string").writeStream
    stream.option("checkpointLocation", str(tmp_path / "checkpoint")).trigger(availableNow=True)
    stream.start(str(out), "json", partitionBy="k").awaitTermination()
    file = next(out.glob("k=*/part-*"))
    file.with_name("part-uncommitted.json").write_text('{"id": 9}')
    (out / "_spark_metadata/0").unlink()
    for reader in real, spark:
        assert rows(reader.read.json(str(out))) == [(i, "a /b") for i in range(5)]
        assert reader.read.json(f"{out}/*").count() == 6
    for lost, message in (file, "lists are missing"), (out / "_spark_metadata/3", "3 is missing"):
        lost.unlink()
        with pytest.raises(PySparkException, match=message):
            spark.read.json("out").count()


def test_spark_gives_the_same_answers(real: SparkSession, tmp_path: Path) -> None:
    test_records(real, tmp_path)
    test_long_files_keep_their_order_and_late_types(real, tmp_path)
    for form in "parquet", "csv", "json":
        test_partitions_and_modes(real, tmp_path / form, form)
    for form in "parquet", "text":
        test_file_names(real, tmp_path / form, form)


def test_files_pass_between_spark_and_weir(spark: SparkSession, real: SparkSession, tmp_path: Path) -> None:
    query = "select 1 i, 2.50 d, ' a,\"b' s, date'2026-01-31' day, timestamp'2026-01-31 12:00:00.5' at, int(null) n"
    for form in "parquet", "csv", "json":
        found = []
        for i, writer in enumerate((spark, real)):
            path = str(tmp_path / f"{form}{i}")
            writer.sql(query).write.save(path, form, header=True)
            frames = [reader.read.load(path, form, header=True, inferSchema=True) for reader in (spark, real)]
            found += [(frame.dtypes, rows(frame)) for frame in frames]
        assert found == found[:1] * 4, form


def test_overwrites_lose_nothing(spark: SparkSession, tmp_path: Path) -> None:
    spark.range(3).write.parquet("out")
    spark.read.parquet("out").where("id > 0").write.parquet("out", "overwrite")
    with pytest.raises(PySparkException, match="DIVIDE_BY_ZERO"):
        spark.range(3).selectExpr("1 div id as id").write.parquet("out", "overwrite")
    with pytest.raises(PySparkException, match="the option color"):
        spark.range(3).write.option("color", "red").parquet("out", "overwrite")
    (tmp_path / "out/notes.md").write_text("mine")
    with pytest.raises(PySparkException, match="notes.md"):
        spark.range(3).write.parquet("out", "overwrite")
    assert rows(spark.read.parquet("out", pathGlobFilter="*.parquet")) == [(1,), (2,)]


def test_merged_schemas_changed_files_and_refusals(spark: SparkSession, tmp_path: Path) -> None:
    spark.sql("select 1 a").write.parquet("in/k=1")
    spark.sql("select 2 b").write.parquet("in/k=2")
    assert rows(spark.read.parquet("in")) == [(1, 1), (None, 2)]
    assert rows(spark.read.parquet("in", mergeSchema=True)) == [(1, None, 1), (None, 2, 2)]
    for count in 1, 10_000:
        (tmp_path / "a.csv").write_text("x\n" * count)
        assert spark.read.csv("a.csv").count() == count
    with pytest.raises(PySparkException, match="the option ignoreCorruptFiles"):
        spark.read.option("ignoreCorruptFiles", True).csv("a.csv").collect()
    with pytest.raises(PySparkException, match="multiLine"):
        spark.read.json("a.csv").collect()
    with pytest.raises(PySparkException, match="right after"):
        spark.read.csv("a.csv").distinct().select(F.input_file_name()).collect()
