"""Writes spark.jsonl: what Spark answers to expressions.txt over rows.json, one line for each expression.

    deploy/real/spark.sh run deltalake/dialect/testdata/record.py

An answer has the type and the value for each row, in the form of internal/flink; a failure is "!".
An expression that Spark refuses has neither.
"""
import datetime
import decimal
import json
import os
import pathlib
import re
import time

from py4j.protocol import Py4JJavaError
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

os.environ["TZ"] = "UTC"
time.tzset()
here = pathlib.Path(__file__).parent
table = json.loads((here / "rows.json").read_text())
spark = (
    SparkSession.builder.master("local[1]")
    .config("spark.ui.enabled", "false")
    .config("spark.driver.bindAddress", "127.0.0.1")
    .config("spark.driver.host", "127.0.0.1")
    .config("spark.driver.extraJavaOptions", "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC")
    .config("spark.sql.session.timeZone", "UTC")
    .config("spark.sql.shuffle.partitions", "1")
    .config("spark.log.level", "OFF")
    .getOrCreate()
)


def literal(value: object, kind: str) -> str:
    if value is None:
        text = "NULL"
    elif isinstance(value, list):
        text = "array(" + ", ".join(literal(x, "INT") for x in value) + ")"
    elif isinstance(value, dict):
        text = "map(" + ", ".join(f"{literal(k, 'STRING')}, {literal(x, 'INT')}" for k, x in value.items()) + ")"
    else:
        text = "'" + str(value).replace("\\", "\\\\") + "'"
    return f"CAST({text} AS {kind.replace('(3)', '')})"


def view(name: str, rows: list[list[object]]) -> None:
    columns = [c.split(" ") for c in table["columns"].split(", ")]
    values = ", ".join("(" + ", ".join(literal(x, c[1]) for x, c in zip(row, columns)) + ")" for row in rows)
    spark.sql(f"SELECT * FROM VALUES {values} AS v({', '.join(c[0] for c in columns)})").createTempView(name)


def plain(value: object) -> object:
    match value:
        case None | bool():
            return value
        case datetime.datetime():
            return value.strftime("%Y-%m-%d %H:%M:%S.%f")
        case decimal.Decimal():
            return format(value, "f")
        case bytes() | bytearray():
            return value.hex()
        case list() | tuple():
            return [plain(x) for x in value]
        case dict():
            return {str(k): plain(x) for k, x in value.items()}
        case _:
            return str(value)


def values(text: str, source: str) -> list[object]:
    try:
        return [plain(row[0]) for row in spark.sql(f"SELECT {text} FROM {source}").collect()]
    except (PySparkException, Py4JJavaError):
        return ["!"] if source != "t" else [values(text, f"t{i}")[0] for i in range(len(table["rows"]))]


view("t", table["rows"])
for number, one in enumerate(table["rows"]):
    view(f"t{number}", [one])
with (here / "spark.jsonl").open("w") as out:
    for line in (here / "expressions.txt").read_text().splitlines()[1:]:
        answer: dict[str, object] = {"expression": re.sub("^spark: ", "", line)}
        try:
            answer["type"] = spark.sql(f"SELECT {answer['expression']} FROM t").schema[0].dataType.simpleString()
            answer["values"] = values(str(answer["expression"]), "t")
        except (PySparkException, Py4JJavaError):
            pass
        print(json.dumps(answer, ensure_ascii=False, separators=(",", ":")), file=out, flush=True)
