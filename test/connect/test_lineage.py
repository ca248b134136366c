# mypy: allow-untyped-decorators
"""What scripts read and write is in the lineage, in the plan's warnings and in erasures."""

import json
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from harness import BIN, Weir, connect, dev, eventually

HEAD = "from pyspark.sql import SparkSession, functions as F\nspark = SparkSession.builder.getOrCreate()\n"
PROJECT = "project: shop\ndialect: spark\nexternal: [silver.orders]\n"
ORDERS = """CREATE TABLE silver.orders AS SELECT * FROM (VALUES
    ('canary-4711', 'north', 1, 'a'), ('ann', 'south', 2, 'b')) t(customer, shop, price, note)"""


def run_script(weir: Weir, name: str, text: str) -> str:
    """Returns the output of a script, which must succeed."""
    (weir.folder / name).write_text(HEAD + text)
    return output_of(weir, "run", name)


def output_of(weir: Weir, *args: str) -> str:
    done = subprocess.run([BIN / "weir", *args], cwd=weir.folder, env=weir.env, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout + done.stderr


def origins(weir: Weir, table: str) -> set[str]:
    """Returns the observed edges that end in the columns of a table."""
    edges = json.loads(weir.run("lineage", table, "--upstream", "--columns", "-o", "json"))["upstream"]
    own = [e for e in edges if e["to"] == table and e.get("observed")]
    return {f"{e['to_column']} < {e['from']}.{e['from_column']}" for e in own}


@pytest.fixture
def shop(tmp_path: Path, env: dict[str, str]) -> Iterator[Weir]:
    """A cluster of its own with the table silver.orders, and a folder for a project."""
    with dev(tmp_path, env) as cluster:
        (tmp_path / "shop").mkdir()
        weir = Weir(tmp_path / "shop", cluster.lake, cluster.env)
        weir.run("sql", ORDERS)
        yield weir


def test_lineage_follows_a_script_without_a_cluster(weir: Weir) -> None:
    weir.run("sql", ORDERS)
    (weir.folder / "weir.yaml").write_text(PROJECT + "ignore: [totals.py, lake]\ntopics:\n  unused: {}\n")
    script = f"""
orders = spark.read.format("delta").load("{weir.lake}/silver/orders").filter("note <> 'a secret'")
orders.cache().createTempView("v")
totals = spark.sql("SELECT shop, sum(price) AS total FROM v GROUP BY shop").localCheckpoint()
totals.write.format("delta").mode("overwrite").save("{weir.lake}/gold/totals")
try:
    spark.sql("CREATE TABLE gold.failed AS SELECT raise_error(shop) AS x FROM v")
except Exception:
    pass
"""
    assert "lineage" not in run_script(weir, "totals.py", script)
    assert origins(weir, "gold.totals") == {"shop < silver.orders.shop", "total < silver.orders.price"}
    shown = weir.run("lineage")
    assert f"gold.totals  (observed, script {weir.folder}/totals.py)" in shown
    assert "gold.failed" not in shown
    (record,) = (weir.lake / "_scripts").iterdir()
    assert "secret" not in record.read_text()

    # A run that writes another table keeps the first. An overwrite replaces its origins.
    write = 'spark.table("silver.orders").select(F.col("{}").alias("shop")).write.format("delta").mode("overwrite")'
    run_script(weir, "totals.py", write.format("shop") + '.saveAsTable("gold.shops")')
    assert len(origins(weir, "gold.totals")) == 2
    run_script(weir, "totals.py", write.format("note") + '.saveAsTable("gold.shops")')
    assert origins(weir, "gold.shops") == {"shop < silver.orders.note"}

    # The record of a later version is named and left as it is, and the script still works.
    record.write_text('{"version": 2}')
    assert record.name in output_of(weir, "lineage")
    assert record.name in run_script(weir, "totals.py", write.format("shop") + '.saveAsTable("gold.shops")')
    assert record.read_text() == '{"version": 2}'


def test_lineage_follows_the_streams_of_a_notebook(shop: Weir) -> None:
    with connect(shop.env["SHARED_REMOTE"]) as spark:
        spark.conf.set("spark.app.name", "exploring")
        spark.table("silver.orders").select("shop").write.format("delta").saveAsTable("silver.shops")
    assert "(observed, script exploring)" in shop.run("lineage", "silver.shops")
    script = """
rows = spark.readStream.table("silver.orders").selectExpr("price * 2 AS twice", "shop")
def start(name): return rows.writeStream.trigger(availableNow=True).option("checkpointLocation", name)
start("a").toTable("silver.direct").awaitTermination()
def save(batch, _): batch.select("twice").write.format("delta").mode("append").saveAsTable("silver.batches")
start("b").foreachBatch(save).start().awaitTermination()
"""
    assert "lineage" not in run_script(shop, "streams.py", script)
    assert origins(shop, "silver.direct") == {"twice < silver.orders.price", "shop < silver.orders.shop"}
    assert origins(shop, "silver.batches") == {"twice < silver.orders.price"}


def test_lineage_names_the_task_of_a_script(shop: Weir) -> None:
    (shop.folder / "weir.yaml").write_text(PROJECT)
    task = "tasks:\n  load:\n    shell: weir run load.py\n"
    (shop.folder / "nightly.yaml").write_text("dag: nightly\nfiles: [load.py]\n" + task)
    script = """
spark.sql("CREATE TABLE IF NOT EXISTS silver.prices (name STRING, highest INT)")
spark.table("silver.orders").createTempView("new")
spark.sql('''MERGE INTO silver.prices p USING new ON name = shop WHEN MATCHED THEN UPDATE SET highest = price
    WHEN NOT MATCHED THEN INSERT (name, highest) VALUES (shop, price)''')
"""
    (shop.folder / "load.py").write_text(HEAD + script)
    shop.run("apply", "--yes")
    for _ in range(2):
        shop.run("dag", "run", "nightly", "--wait")
    assert len(list((shop.lake / "_scripts").iterdir())) == 1
    assert origins(shop, "silver.prices") == {"name < silver.orders.shop", "highest < silver.orders.price"}
    assert "(observed, script load.py, task nightly.load)" in shop.run("lineage", "silver.prices")


def test_the_plan_warns_of_the_scripts_that_it_breaks(shop: Weir) -> None:
    def define(items: str, declared: str = "a: int, b: int") -> str:
        (shop.folder / "weir.yaml").write_text(PROJECT + "tables:\n  gold.own: {columns: {" + declared + "}}\n")
        view = f"CREATE MATERIALIZED VIEW gold.sales AS SELECT {items} FROM silver.orders;"
        (shop.folder / "sales.sql").write_text(view)
        return plan()

    def plan() -> str:
        return " ".join(output_of(shop, "apply", "--dry-run").split())

    define("customer, shop, price, note")
    shop.run("apply", "--yes")
    eventually("the view", lambda: (shop.lake / "gold/sales/_delta_log").exists())
    outside = Weir(shop.folder.parent, shop.lake, shop.env)
    script = """
spark.table("gold.sales").dropDuplicates(["customer"]).createTempView("v")
spark.sql("SELECT sum(price) FROM (SELECT * FROM v) WHERE shop = 'north'").show()
spark.table("gold.own").select("a").show()
"""
    run_script(outside, "report.py", script)
    assert "report.py" not in plan()
    assert "report.py" not in define("customer, shop, price")
    said = define("customer, price, note")
    assert re.search(r"report.py \(in no DAG, last run on \S+ by local \w+\)", said)
    assert "reads gold.sales.shop, which is dropped" in said
    assert "gold.sales.customer, which is dropped" in define("shop, price, note")
    assert "gold.sales.price, which changes from" in define("customer, shop, string(price) AS price, note")
    assert "report.py" not in define("customer, shop, price, note", "a: int, b: long")
    assert "gold.own.a, which changes from" in define("customer, shop, price, note", "a: long, b: int")
    (shop.folder / "sales.sql").unlink()
    assert "gold.sales, which the project no longer writes" in plan()

    (record,) = (shop.lake / "_scripts").iterdir()
    assert f"delete _scripts/{record.name}" in plan()
    record.write_text("{")
    assert f"{record.name} in the lake cannot be read" in plan()
    record.unlink()
    assert "script" not in plan().replace(str(shop.folder), "")


def test_an_erasure_follows_scripts(shop: Weir) -> None:
    config = PROJECT + "topics:\n  unused: {}\nidentities:\n  customer: [silver.orders.customer]\n"
    (shop.folder / "weir.yaml").write_text(config)
    shop.run("apply", "--yes")
    outside = Weir(shop.folder.parent, shop.lake, shop.env)
    script = """
def save(frame, name): frame.write.format("delta").saveAsTable("silver." + name)
orders = spark.table("silver.orders")
save(spark.sql("SELECT * FROM silver.orders").select(F.col("customer").alias("buyer"), "price"), "buyers")
save(orders.filter("price = 1").unionByName(orders.filter("price = 2")).dropDuplicates(["note"]), "united")
save(orders.groupBy("shop").agg(F.sum("price").alias("total")), "totals")
save(spark.createDataFrame([("canary-4711",)], "customer STRING"), "unrelated")
"""
    run_script(outside, "first.py", script)
    script = 'spark.table("silver.buyers").groupBy("buyer").count().writeTo("silver.n").create()'
    run_script(outside, "second.py", script)
    assert "is not proved" in shop.run("erase", "customer=canary-4711", "--yes", fails=True)
    report = " ".join(shop.run("erase", "--report").split())

    def left(column: str, table: str) -> list[str]:
        return shop.run("sql", "-o", "csv", f"SELECT {column} FROM silver.{table}").split()[1:]

    assert [left("buyer", "buyers"), left("customer", "united"), left("buyer", "n")] == [["ann"]] * 3, report
    assert left("customer", "unrelated") == ["canary-4711"]
    assert "silver.totals" in report and "first.py computes it from the people's rows" in report

    (shop.lake / "_scripts/damaged.json").write_text("{")
    assert "damaged.json" in shop.run("erase", "customer=ann", "--dry-run")
