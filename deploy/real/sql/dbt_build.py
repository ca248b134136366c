"""Builds the dbt project in the folder shop several times, and checks its rows. Arguments: PORT FOLDER."""

import json
import os
import shutil
import sys
from pathlib import Path

import psycopg2
from dbt.cli.main import dbtRunner


def dbt(*args: str) -> bool:
    run = dbtRunner().invoke([*args, "--quiet"])
    if run.exception:
        raise run.exception
    return bool(run.success)


def replace(file: str, old: str, new: str) -> None:
    Path(file).write_text(Path(file).read_text().replace(old, new))


def main(port: str, folder: str) -> None:
    os.chdir(shutil.copytree(Path(__file__).parent / "shop", Path(folder) / "shop"))
    os.environ["WEIR_SQL_PORT"] = port
    connection = psycopg2.connect(host="127.0.0.1", port=port, user="me")
    connection.autocommit = True

    def expect(columns: str, table: str, want: str) -> None:
        with connection.cursor() as cursor:
            cursor.execute(f"select {columns} from shop.{table} order by all")
            got = ", ".join(" ".join(map(str, row)) for row in cursor)
        assert got == want, f"{table} has {got}, want {want}"

    with connection.cursor() as cursor:
        cursor.execute("create schema bronze")
        cursor.execute("create table bronze.visits as select 'home' as page, now() as seen")
    assert dbt("source", "freshness")

    for _ in range(2):
        assert dbt("build")
        expect("*", "pages", "home 1")
        for table in ("orders", "appended", "merged", "reinserted", "overwritten"):
            expect("id, price", table, "1 10.50, 2 4.25, 3 1.00")
        for table in ("by_time", "by_city"):
            expect("city, dbt_valid_to", table, "Bern None, Oslo None")
        expect("*", "revenue", "O'Neil 11.50 0, Zoë 4.25 0")
    nodes = len(json.loads(Path("target/run_results.json").read_text())["results"])

    replace("seeds/raw_orders.csv", "1.00\n", "2.00\n4,2,2026-01-04,7.00\n")
    replace("seeds/customers.csv", "Oslo,2026-01-01", "Rome,2026-02-01")
    assert dbt("build")
    expect("id, price", "appended", "1 10.50, 2 4.25, 3 1.00, 4 7.00")
    for table in ("merged", "reinserted", "overwritten"):
        expect("id, price", table, "1 10.50, 2 4.25, 3 2.00, 4 7.00")
    expect("added", "merged", "[2], [3], [4], None")
    for table in ("by_time", "by_city"):
        expect("city, dbt_valid_to is null", table, "Bern True, Oslo False, Rome True")
    expect("*", "revenue", "O'Neil 12.50 0, Zoë 11.25 1")
    expect("count(*)", "raw_orders version as of 1", "3")

    assert dbt("run", "--full-refresh", "--select", "appended")
    expect("sum(price)", "appended", "23.75")
    assert dbt("docs", "generate", "--no-compile")
    revenue = json.loads(Path("target/catalog.json").read_text())["nodes"]["model.shop.revenue"]
    assert revenue["columns"]["total"]["comment"] == "The customer's total", revenue

    for kind, query, works in (("view", "1", True), ("table", "missing", False), ("table", "1", True)):
        Path("models/changing.sql").write_text(f"{{{{ config(materialized='{kind}') }}}} select {query} as n")
        assert dbt("run", "--select", "changing", "--log-level", "none") == works
        expect("n", "changing", "1")

    replace("tests/totals_are_plausible.sql", "1000", "1")
    assert not dbt("test", "--select", "totals_are_plausible", "--log-level", "none"), "a false test has passed"
    print(f"dbt: three builds of {nodes} nodes have the right rows")


if __name__ == "__main__":
    main(*sys.argv[1:])
