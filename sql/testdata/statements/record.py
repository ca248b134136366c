"""Records what Spark with Delta does, as JSON lines for the tests in sql/spark_statements_test.go.

    record.py generate OUT FIRST COUNT   runs COUNT random histories, from the seed FIRST
    record.py script OUT FILE            runs the lines of a file, which write to the table t
    record.py query OUT QUERY...         runs statements and records their rows

Run it with deploy/real/spark.sh run.
"""

import datetime
import decimal
import json
import os
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from generate import Column, Generator, family_of

sys.path.append(str(Path(__file__).resolve().parents[3] / "deltalake" / "testdata"))
import sparkdelta  # noqa: E402

STATEMENTS = 20  # of one history


def cell(value: Any) -> str:
    match value:
        case None:
            return "null"
        case bool():
            return str(value).lower()
        case float():
            return f"{value:.17g}"
        case decimal.Decimal():
            return f"{value:f}"
        case str():
            return f"'{value}'"
        case bytes() | bytearray():
            return "x" + value.hex()
        case datetime.datetime():
            return value.isoformat(" ", "microseconds")
        case dict():
            return "{" + ", ".join(sorted(f"{cell(k)}: {cell(v)}" for k, v in value.items())) + "}"
        case list() | tuple():
            return "[" + ", ".join(map(cell, value)) + "]"
    return str(value)


def rows_of(frame: Any) -> list[str]:
    return sorted("|".join(map(cell, row)) for row in frame.collect())


def commits_of(folder: Path) -> list[Path]:
    return sorted(folder.glob("_delta_log/" + "[0-9]" * 20 + ".json"))


def metadata_of(folder: Path) -> Any:
    actions = [json.loads(line) for commit in commits_of(folder) for line in commit.read_text().splitlines()]
    return [action["metaData"] for action in actions if "metaData" in action][-1]


def columns_of(frame: Any, metadata: Any) -> Iterator[str]:
    for field, stored in zip(frame.schema, json.loads(metadata["schemaString"])["fields"], strict=True):
        extra = stored["metadata"]
        yield (f"{field.name} {extra.get('__CHAR_VARCHAR_TYPE_STRING', field.dataType.simpleString())}"
               + ("" if stored["nullable"] else " NOT NULL")
               + (f" COMMENT {extra['comment']}" if "comment" in extra else "")
               + (" DEFAULT" if "CURRENT_DEFAULT" in extra else ""))


def outcome(spark: Any, folder: Path, text: str) -> dict[str, Any]:
    before = commits_of(folder)
    try:
        spark.sql(text)
    except Exception as error:  # Py4J and PySpark have no common base class
        if commits_of(folder) == before:  # REPLACE TABLE may fail after its commit, which then counts
            return {"sql": text, "error": str(getattr(error, "java_exception", error)).strip().split("\n")[0][:160]}
    if not commits_of(folder):
        return {"sql": text}
    frame, metadata = spark.table(folder.name), metadata_of(folder)
    columns = ", ".join(columns_of(frame, metadata))
    return {"sql": text, "columns": columns, "partitions": metadata["partitionColumns"], "rows": rows_of(frame)}


def history(spark: Any, warehouse: Path, seed: int) -> Iterator[dict[str, Any]]:
    generator, rows = Generator(seed), 0
    settings = generator.settings()
    for text in settings:
        spark.sql(text)
    yield {"table": generator.table, "setup": settings}
    for _ in range(STATEMENTS):
        step = outcome(spark, warehouse / generator.table, generator.statement(rows))
        if "rows" in step:
            fields = spark.table(generator.table).schema
            generator.columns = [Column(f.name, family_of(f.dataType.simpleString())) for f in fields]
            generator.partitions, rows = step["partitions"], len(step["rows"])
        yield step


def steps(spark: Any, warehouse: Path, command: str, *arguments: str) -> Iterator[dict[str, Any]]:
    match command, arguments:
        case "generate", (first, count):
            for seed in range(int(first), int(first) + int(count)):
                yield from history(spark, warehouse, seed)
        case "script", (file,):
            yield {"table": "t"}
            lines = Path(file).read_text(encoding="utf-8").splitlines()
            yield from (outcome(spark, warehouse / "t", text) for text in lines if not text.startswith("--"))
        case "query", _:
            yield from ({"sql": text, "rows": rows_of(spark.sql(text))} for text in arguments)
        case _:
            sys.exit(__doc__)


def start(work: str) -> Any:
    spark = sparkdelta.session(os.path.dirname(os.environ["WEIR_SPARK_JARS"].split(",")[0]), work)
    for key, value in {"merge.materializeSource": "none",
                       "properties.defaults.checkpointInterval": "1000"}.items():  # these only save time
        spark.conf.set("spark.databricks.delta." + key, value)
    return spark


def main(command: str, path: str, *arguments: str) -> None:
    with tempfile.TemporaryDirectory() as work, open(path, "w", encoding="utf-8") as out:
        spark = start(work)
        for line in steps(spark, Path(work, "warehouse"), command, *arguments):
            print(json.dumps(line, ensure_ascii=False), file=out, flush=True)
        spark.stop()


if __name__ == "__main__":
    main(*sys.argv[1:])
