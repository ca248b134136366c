# mypy: ignore-errors
"""Pipelines in Python, through weir check, test, lineage and apply."""

import contextlib
import json
import re
import subprocess
import textwrap

import pytest
from harness import BIN, ROOT, Weir, eventually

HEAD = "from pyspark import pipelines as dp\nfrom pyspark.sql import functions as F\n"
PROJECT = """
project: shop
dialect: spark
external:
  raw.orders: {columns: {id: long, shop: "string?", price: "long?", day: "date?"}}
"""


def write(weir, files):
    for name, text in files.items():
        (weir.folder / name).parent.mkdir(parents=True, exist_ok=True)
        (weir.folder / name).write_text(textwrap.dedent(text))


def project(weir, python, **others):
    write(weir, {"weir.yaml": PROJECT, "main.py": HEAD + textwrap.dedent(python)} | others)


def expects(given, now="", **tables):
    case = {"name": "rows", "given": {"raw.orders": given}, "expect": tables} | ({"now": now} if now else {})
    return json.dumps({"tests": [case]})


ORDERS = [
    {"id": 1, "shop": "north", "price": 5, "day": "2026-03-01"},
    {"id": 2, "shop": "north", "price": -1, "day": "2026-03-09"},
    {"id": 3, "shop": "it's", "price": 7, "day": "2026-03-10"},
]


def test_a_dataset_has_the_plan_of_the_same_query_in_sql(weir):
    """So it also has its cost."""
    project(
        weir,
        """
        @dp.materialized_view
        def totals():
            return spark.table("raw.orders").where("price > 0").groupBy("shop").agg(F.sum("price").alias("total"))
        """,
    )
    in_python = weir.run("explain", "main.py")
    (weir.folder / "main.py").unlink()
    sql = """CREATE MATERIALIZED VIEW totals AS
        SELECT shop, sum(price) AS total FROM raw.orders WHERE price > 0 GROUP BY shop"""
    write(weir, {"main.sql": sql})
    assert re.findall(r"(?m)^\W*(\w+)", in_python) == re.findall(r"(?m)^\W*(\w+)", weir.run("explain", "main.sql"))


def test_python_and_sql_read_each_other(weir):
    project(
        weir,
        """
        @dp.materialized_view
        def last():
            return spark.table("middle").select(F.col("doubled").alias("n"))

        @dp.temporary_view
        def paid():
            return spark.table("raw.orders").where(F.col("price") > 0)
        """,
        **{"middle.sql": "CREATE MATERIALIZED VIEW middle AS SELECT price * 2 AS doubled FROM paid"},
    )
    del weir.env["WEIR_JOB_MANAGER"]  # or it would ask the cluster
    assert "raw.orders.price" in weir.run("lineage", "last.n", "--upstream")


def test_expectations_loops_functions_and_the_clock(weir):
    python = """
        import dlt
        from shared import SHOPS

        shout = F.udf(lambda text: text.upper())

        @dlt.table
        @dlt.expect_or_drop("paid", "price > 0")
        def paid():
            return dlt.read_stream("raw.orders").select("id", shout("shop").alias("shop"), "price", "day")

        for number, shop in enumerate(SHOPS):
            @dp.materialized_view(name=f"shop_{number}")
            def one():
                return spark.table("paid").where(F.col("shop") == shop).select("id")

        @dp.materialized_view
        def recent():
            return spark.table("raw.orders").where(F.col("day") >= F.date_sub(F.current_date(), 2)).select("id")
    """
    right = {"shop_0": [{"id": 1}], "shop_1": [{"id": 3}], "recent": [{"id": 2}, {"id": 3}]}
    tests = expects(ORDERS, "2026-03-10T12:00:00Z", **right)
    project(weir, python, **{"shared.py": 'SHOPS = ["NORTH", "IT\'S"]', "main.test.yaml": tests})
    weir.run("test")
    write(weir, {"main.test.yaml": expects(ORDERS, "2026-03-12T12:00:00Z", **right)})
    weir.run("test", fails=True)


def test_flows_and_auto_cdc(weir):
    python = """
        dp.create_streaming_table("both")
        dp.create_streaming_table("newest")
        dp.create_auto_cdc_flow("newest", "raw.orders", ["shop"], F.col("id"), column_list=["shop", "price"])

        @dp.append_flow(target="both")
        def ids():
            return spark.readStream.table("raw.orders").where("id = 1").select(F.col("id").alias("n"))

        @dp.append_flow(target="both")
        def prices():
            return spark.readStream.table("raw.orders").where("id = 3").selectExpr("price AS n")
    """
    newest = [{"shop": "north", "price": -1}, {"shop": "it's", "price": 7}]
    project(weir, python, **{"main.test.yaml": expects(ORDERS, both=[{"n": 1}, {"n": 7}], newest=newest)})
    weir.run("test")


@pytest.mark.parametrize(
    "body, line, says",
    [
        ('return spark.table("raw.orders").select("prize")', 4, "prize"),
        ('return spark.table("raw.order")', 4, "did you mean raw.orders"),
        ('return spark.table("wrong")', 4, "cycle"),
        ('spark.table("raw.orders").collect()', 6, "only declares datasets"),
        ("return 1 / 0", 6, "ZeroDivisionError"),
        ("return None", 4, "must return a DataFrame"),
        ('return spark.table(spark.conf.get("source"))', 6, "the parameter source has no value"),
        ("return (", 6, "SyntaxError"),
    ],
)
def test_a_mistake_has_its_line(weir, body, line, says):
    project(weir, f"\n@dp.materialized_view\ndef wrong():\n    {body}\n")
    assert re.search(rf"main\.py:{line}:1: .*{says}", weir.run("check", fails=True))


def test_a_job_does_not_change_with_its_folder(weir):
    python = """
        @dp.materialized_view
        def loud():
            return spark.table("raw.orders").select(F.udf(lambda text: text.upper())("shop").alias("shop"))
    """
    packs = []
    for folder in ("here", "there"):
        write(weir, {f"{folder}/weir.yaml": PROJECT, f"{folder}/main.py": HEAD + textwrap.dedent(python)})
        packs.append(Weir(weir.folder / folder, weir.lake, weir.env).run("explain", "main.py", "-o", "json"))
    assert packs[0] == packs[1] and "loud" in packs[0]


def test_a_library_that_matches_nothing_is_not_skipped(weir):
    spec = "name: p\nlibraries:\n  - glob: {include: a.sql}\n"
    write(weir, {"spark-pipeline.yml": spec, "a.sql": "CREATE MATERIALIZED VIEW a AS SELECT 1 AS n", "b.py": HEAD})
    weir.run("check")
    write(weir, {"spark-pipeline.yml": spec + "  - glob: {include: '*.py'}\n"})
    assert "the library *.py matches no file" in weir.run("check", fails=True)


def test_a_library_beside_the_folder_of_its_specification(weir):
    spec = "name: p\nlibraries:\n  - glob: {include: ../src/a.sql}\n"
    write(weir, {"conf/spark-pipeline.yml": spec, "src/a.sql": "CREATE MATERIALIZED VIEW a AS SELECT 1 AS n"})
    assert "put a weir.yaml in a folder" in Weir(weir.folder / "conf", weir.lake, weir.env).run("check", fails=True)
    write(weir, {"weir.yaml": "project: p"})
    assert "src/a.sql is valid" in weir.run("check")


def test_a_parameter_that_python_reads_is_not_called_unused(weir):
    project(weir, "dp.materialized_view(name='a')(lambda: spark.range(int(spark.conf.get('n'))))")
    command = [BIN / "weir", "check", "--param", "n=3"]
    done = subprocess.run(command, cwd=weir.folder, env=weir.env, capture_output=True, text=True, check=True)
    assert "not used" not in done.stderr


def test_the_example_of_the_manual(weir):
    page = (ROOT / "docs/reference/streaming-sql/pipelines.md").read_text()
    sql, python = (re.search(rf"(?s)```{kind}.*?\n(.*?)```", page)[1] for kind in ("sql", "python"))
    write(weir, {"weir.yaml": "project: shop", "orders.sql": sql, "revenue.py": python})
    assert "revenue.py is valid" in weir.run("check")


def test_a_script_that_a_dag_ships_is_no_pipeline(weir):
    dag = "dag: nightly\nfiles: [load.py]\ntasks:\n  load:\n    shell: python3 load.py\n"
    write(weir, {"weir.yaml": PROJECT, "nightly.yaml": dag, "load.py": "import dlt\nraise SystemExit('it has run')\n"})
    assert "load.py" not in weir.run("check")


def test_a_folder_with_sparks_specification_runs_and_is_restored(cluster, tmp_path):
    weir = Weir(tmp_path, cluster.lake, cluster.env)
    spec = """
        name: my pipeline
        storage: file:///unused
        database: sdp
        libraries:
          - glob:
              include: transformations/**
        configuration:
          rows: "4"
    """
    python = HEAD + "@dp.materialized_view\ndef numbers():\n    return spark.range(int(spark.conf.get('rows')))\n"
    sql = "CREATE MATERIALIZED VIEW total AS SELECT sum(id) AS n FROM numbers"
    files = {"transformations/numbers.py": python, "transformations/total.sql": sql, "setup.py": "raise SystemExit(1)"}
    write(weir, files | {"spark-pipeline.yml": spec})

    def reaches(total):
        def check():
            with contextlib.suppress(AssertionError):  # the table may not exist yet
                return weir.run("sql", "-o", "csv", "SELECT n FROM sdp.total").split() == ["n", total] or None

        eventually(f"the total {total}", check)

    assert "create" in weir.run("apply", ".", "--dry-run")
    assert weir.run("sql", "-o", "csv", "SELECT 7 // 2 AS n").split() == ["n", "3"]
    weir.run("apply", "--yes")
    reaches("6")
    write(weir, {"spark-pipeline.yml": spec.replace('"4"', '"5"')})
    weir.run("apply", "--yes")
    reaches("10")
    weir.run("apply", "--revision", "previous", "--yes")
    reaches("6")
