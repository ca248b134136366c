"""Runs the queries that tpch.Generate has written to a folder, and checks their answers."""

import json
import math
import sys
from decimal import Decimal
from pathlib import Path

from pyspark.sql import SparkSession


def equal(value: object, answer: str) -> bool:
    if isinstance(value, int | float | Decimal):
        return math.isclose(value, float(answer), abs_tol=5.1e-7)  # Spark has six digits of an average
    return answer in ("", "NULL") if value is None else str(value) == answer


folder = Path(sys.argv[1])
suite = json.loads((folder / "queries.json").read_text())
spark = SparkSession.builder.getOrCreate()
for table in suite["tables"]:
    spark.read.format("delta").load(str(folder / "lake" / table)).createOrReplaceTempView(table)
for number, (query, lines) in enumerate(zip(suite["queries"], suite["answers"], strict=True), 1):
    for row, line in zip(spark.sql(query).collect(), lines.splitlines()[1:], strict=True):
        if not all(equal(*pair) for pair in zip(row, line.split("|"), strict=True)):
            sys.exit(f"query {number} gave {row}, and {line} is right")
    print(f"|{number}|right|")
spark.stop()
