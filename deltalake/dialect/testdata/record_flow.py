"""Writes what Spark answers to the expressions of spark.tsv and of docs/reference/functions.md.

    deploy/real/spark.sh run deltalake/functions/testdata/record_flow.py

An answer is the text of the value, or its JSON where it is nested; after ! stands the
condition of an error. Only expressions without an answer are asked: write new ones into
spark.tsv as lines of their own.
"""
import pathlib
import re
from concurrent.futures import ThreadPoolExecutor

from py4j.protocol import Py4JJavaError
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

here = pathlib.Path(__file__).parent
table = here / "spark.tsv"
page = here.parents[2] / "docs" / "reference" / "functions.md"

lines = table.read_text().splitlines()
notes = [line for line in lines if line.startswith("#")]
told = {}
for line in lines:
    if line and not line.startswith("#"):
        text, tab, known = line.partition("\t")
        told[text] = known if tab else None
if page.exists():
    for text in re.findall(r"(?:\. |^)\| `([^`]*)` \| `[^`]*` \|$", page.read_text(), re.M):
        told.setdefault(text)

spark = (
    SparkSession.builder.master("local[4]")
    .config("spark.ui.enabled", "false")
    .config("spark.driver.bindAddress", "127.0.0.1")
    .config("spark.driver.host", "127.0.0.1")
    .config("spark.sql.session.timeZone", "UTC")
    .config("spark.log.level", "OFF")
    .getOrCreate()
)


def answer(text):
    try:
        row = spark.sql(f"SELECT {text} AS v")
        kind = row.schema["v"].dataType.typeName()
        if kind in ("array", "map", "struct", "variant"):
            row = row.selectExpr("to_json(v, map('ignoreNullFields', 'false'))")
        else:
            row = row.selectExpr("CAST(v AS STRING)")
        value = row.collect()[0][0]
        return "NULL" if value is None else value.replace("\r", "").replace("\n", "\\n")
    except (PySparkException, Py4JJavaError) as e:
        condition = re.search(r"\[([A-Z_0-9.]+)\]", str(e))
        return "!" + (condition[1] if condition else type(e).__name__)


def line(text):
    if told[text] is None:
        told[text] = answer(text)
        print(text, told[text], sep="\t", flush=True)
    return f"{text}\t{told[text]}"


with ThreadPoolExecutor(4) as pool:
    answers = list(pool.map(line, told))
table.write_text("\n".join(notes + answers) + "\n")
