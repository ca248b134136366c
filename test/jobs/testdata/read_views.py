"""Reads views with another engine, and tries to append to them.

usage: read_views.py delta-rs|pyarrow|spark FOLDER...

The last line of the output is a JSON array with the rows of each view and the error of the append.
"""
import json
import os
import sys
from collections.abc import Callable
from typing import Any

Rows = list[dict[str, Any]]


def refusal(write: Callable[[], None]) -> str:
    try:
        write()
    except Exception as e:
        return str(e)
    return ""


def with_delta_rs(folder: str, by_pyarrow: bool) -> tuple[Rows, str]:
    import pyarrow
    from deltalake import DeltaTable, QueryBuilder, write_deltalake

    table = DeltaTable(folder)
    if by_pyarrow:
        rows = table.to_pyarrow_table()
    else:
        rows = pyarrow.table(QueryBuilder().register("t", table).execute("SELECT * FROM t").read_all())
    one = pyarrow.table({"k": [1], "p": [1], "v": ["x"]})
    return rows.to_pylist(), refusal(lambda: write_deltalake(folder, one, mode="append"))


def with_spark(folder: str) -> tuple[Rows, str]:
    from pyspark.sql import SparkSession

    settings = {
        "spark.jars": os.environ["WEIR_SPARK_JARS"],
        "spark.sql.extensions": "io.delta.sql.DeltaSparkSessionExtension",
        "spark.sql.catalog.spark_catalog": "org.apache.spark.sql.delta.catalog.DeltaCatalog",
        "spark.driver.bindAddress": "127.0.0.1", "spark.driver.host": "127.0.0.1", "spark.ui.enabled": "false",
        "spark.sql.shuffle.partitions": "1", "spark.databricks.delta.snapshotPartitions": "1",
    }
    view = SparkSession.builder.master("local[1]").config(map=settings).getOrCreate().read.format("delta").load(folder)
    rows = [r.asDict() for r in view.toDF("k", "p", "v").collect()]
    return rows, refusal(lambda: view.limit(1).write.format("delta").mode("append").save(folder))


reader = sys.argv[1]
results = [with_spark(f) if reader == "spark" else with_delta_rs(f, reader == "pyarrow") for f in sys.argv[2:]]
print("\n" + json.dumps([{"rows": rows, "refusal": error} for rows, error in results]), flush=True)
if reader != "spark":
    os._exit(0)  # the threads of delta-rs can abort the interpreter's shutdown
