# mypy: allow-untyped-decorators
"""The known answers of examples/pyspark, and the benchmark at a small size."""

import importlib
import json
import shutil
import signal
import sys
from datetime import date
from pathlib import Path

import pytest
from harness import PATIENCE, ROOT, Weir, eventually

EXAMPLES = ROOT / "examples/pyspark"
REVENUE = [(date(2026, 1, 30), 3, 1300), (date(2026, 1, 31), 2, 1650)]


def stored(table: Path, *columns: str) -> list[tuple[object, ...]]:
    delta_rs = importlib.import_module("deltalake")  # linters take that name for the Go package
    rows = delta_rs.DeltaTable(table).to_pyarrow_table(columns=list(columns)).to_pylist()
    return sorted(tuple(row.values()) for row in rows)


def test_silver_to_gold(weir: Weir) -> None:
    root = weir.folder / "shop"
    for days, file in enumerate(sorted((EXAMPLES / "orders").iterdir()), 1):
        weir.run("run", EXAMPLES / "append.py", root, file)
        weir.run("run", EXAMPLES / "revenue.py", root)
        assert stored(root / "gold/revenue", "day", "orders", "revenue") == REVENUE[:days]
    assert stored(root / "silver/orders", "id", "coupon") == [(1, None), (2, None), (3, None), (4, "WINTER"), (5, None)]
    shown = weir.run("run", EXAMPLES / "register.py", root)
    assert "|2026-01-30|     3|   1300|\n|2026-01-31|     2|   1650|\n" in shown
    assert "2950" in weir.run("sql", "select sum(revenue) from reports.revenue", "-o", "csv")


def test_stream(cluster: Weir) -> None:
    cluster.run("topic", "create", "checkout_events")
    cluster.run("topic", "write", "checkout_events", stdin=(EXAMPLES / "checkout_events.jsonl").read_text())
    with cluster.start("run", EXAMPLES / "totals.py") as script:
        for minute, category, total in (("00", "tea", 400), ("00", "cake", 450), ("01", "tea", 250)):
            script.find(rf"(2026-01-31 12:{minute}\.\.\.\| +{category}\|{total}\.0\|)")
        late = '{"timestamp": "2026-01-31 12:00:30", "category": "tea", "price": 50}\n'
        cluster.run("topic", "write", "checkout_events", stdin=late)
        script.find(r"(12:00\.\.\.\| +tea\|450\.0\|)")
        running = cluster.run("list").count("running")
        script.popen.send_signal(signal.SIGINT)
        assert script.popen.wait(PATIENCE) == 130
    eventually("the end of the job", lambda: cluster.run("list").count("running") < running)


def test_nightly_without_java(weir: Weir) -> None:
    programs = weir.folder / "bin"
    programs.mkdir()
    for name in ("bash", "sh"):
        (programs / name).symlink_to(str(shutil.which(name)))
    weir.env |= {"PATH": str(programs), "JAVA_HOME": "", "PYTHONDONTWRITEBYTECODE": "1"}
    nightly = ["test", str(EXAMPLES / "nightly.py"), "--python", sys.executable, "--day", "2026-01-31"]

    weir.env["AIRFLOW_CONN_SPARK_DEFAULT"] = "spark://local"
    with weir.start(*nightly) as run:
        run.find("(spark-submit was not found)")
        assert run.popen.wait(PATIENCE) != 0
    weir.env["AIRFLOW_CONN_SPARK_DEFAULT"] = "spark://weir"
    assert "1650" in weir.run(*nightly, "--lake", weir.lake)
    assert stored(weir.lake / "gold/revenue", "day", "orders", "revenue") == REVENUE[1:]


@pytest.mark.long
@pytest.mark.parametrize("case", ["small", "tpch", "stream"])
def test_benchmark(weir: Weir, case: str) -> None:
    command = ["bench", "pyspark", case, "--scale", "0.01", "--events", "1000", "-o", "json"]
    assert json.loads(weir.run(*command))["weir"]["cpu_seconds"] > 0
    assert "lacks" in weir.run(*command, "--", "true", fails=True)
