"""Makes a temporary view of each input of a pipeline that is not a plain table, as a pipeline in SQL would read it.

So weir finds the columns of files, topics and SQL texts as it does for SQL, and DataFrames read nothing but names.
"""

from __future__ import annotations

import base64
import json
import re
from typing import Any

from pyspark.errors import AnalysisException
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.plan import SQL, LocalRelation, Read
from pyspark.sql.connect.readwriter import DataFrameReader
from pyspark.sql.connect.session import SparkSession
from pyspark.sql.connect.streaming.readwriter import DataStreamReader
from pyspark.sql.pandas.types import from_arrow_schema

from .datasets import pairs, translate
from .graph import Statement, ask, location, parts_of, quoted, table_name, text

QUERY = re.compile(r"(?is)(\s|--[^\n]*|/\*.*?\*/|\()*(select|with|from|values|table)\b")
CHANGES = {"skipchangecommits": "skip", "ignorechanges": "added", "ignoredeletes": "skip_deletes"}
TUNING = ("maxfilespertrigger", "maxbytespertrigger", "numpartitions")


def install() -> None:
    run_sql = SparkSession.sql

    def sql(self: Any, sqlQuery: str, *args: Any, **options: Any) -> Any:
        if not QUERY.match(sqlQuery):
            raise AnalysisException("a pipeline only declares datasets, so spark.sql takes only a query here")
        frame = run_sql(self, sqlQuery, *args, **options)
        if args or options:
            return frame
        return DataFrame(view(sqlQuery.rstrip("; \n"), bool(re.search(r"(?i)\bSTREAM\b", sqlQuery))), self)

    def name_view(self: Any, name: str) -> None:
        head = f"CREATE TEMPORARY VIEW {quoted(name)} AS"
        Statement(name, lambda: f"{head} {translate(self)['sql']}", head, temporary=True)

    for reader in (DataFrameReader, DataStreamReader):
        reader._df = lambda self, plan: DataFrame(read(plan), self._client)
    SparkSession.sql, LocalRelation.plan = sql, local_rows
    DataFrame.createTempView = DataFrame.createOrReplaceTempView = name_view


def view(query: str, streaming: bool, table: str = "") -> Any:
    """Returns the plan that reads a query. table is the rest of a CREATE TABLE, which the query calls {}."""
    owner = re.sub(r"\W", "_", parts_of(Statement.current.name)[-1]) + "_source"
    taken = {statement.name for statement in Statement.all}
    name = next(name for n in range(1, len(taken) + 2) if (name := owner + f"_{n}" * (n > 1)) not in taken)
    if table:
        query = f"{query.format(name + '_rows')};CREATE TABLE {name}_rows {table}"
    Statement(name, lambda: f"CREATE TEMPORARY VIEW {quoted(name)} AS {query}", temporary=True)
    return Read(quoted(name), {"view": "true"}, streaming)


def read(plan: Any) -> Any:
    named, streaming = isinstance(plan, Read), bool(plan._is_streaming)
    spelled = plan.options if named else plan._options or {}
    options = {key.lower(): value for key, value in spelled.items() if value is not None and key.lower() not in TUNING}
    if named:
        return read_table(plan.table_name, options, streaming)
    format, paths = (plan._format or "parquet").lower(), plan._paths or [options.pop("path", "")]
    if len(paths) > 1:
        raise AnalysisException("a pipeline reads one path at a time: use a pattern, or union")
    paths = [location(paths[0])]
    if plan._schema:  # Spark reads files as if each column could be null
        options["schema"] = ask("type", value=re.sub(r'("nullable": ?)false', r"\1true", plan._schema))["ddl"]
    if format == "delta":
        return read_table("delta." + quoted(paths[0]), options, streaming)
    if format in ("rate", "rate-micro-batch"):
        return read_rate(options)
    if format == "kafka":
        return view(f"SELECT *, 0 AS timestampType FROM STREAM read_kafka({arguments(options)})", streaming)
    if format == "cloudfiles":
        format = options.pop("cloudfiles.format", "")
        listed = ", ".join(text(part) for pair in options.items() for part in pair)
        files = f"cloud_files({text(paths[0])}, {text(format)}, map({listed}))"
    else:  # Spark's readers have other defaults than read_files
        defaults = {"format": format, "schemaevolutionmode": "none"}
        defaults |= {"header": "false", "inferschema": "false", "escape": "\\"} if format == "csv" else {}
        files = f"read_files({text(paths[0])}, {arguments(defaults | options)})"
    return view(f"SELECT *, input_file_name() AS `input_file_name()`, _metadata FROM STREAM {files}", streaming)


def arguments(options: dict[str, str]) -> str:
    return ", ".join(f"{quoted(key)} => {text(value)}" for key, value in options.items())


def read_table(name: str, options: dict[str, str], streaming: bool) -> Any:
    ways = [way for key, way in CHANGES.items() if options.pop(key, "").lower() == "true"]
    hints = {"changes": ways[0]} if ways else {}
    if "startingversion" in options:
        hints["start_version"] = options.pop("startingversion")
    if options:
        raise AnalysisException(f"a pipeline follows all changes of a table: remove the option {min(options)}")
    name = name if "`" in name else table_name(name)
    if not hints:
        return Read(name, {}, streaming)
    return view(f"SELECT * FROM {'STREAM ' * streaming}{name} /*+ OPTIONS({pairs(hints)}) */", streaming)


def read_rate(options: dict[str, str]) -> Any:
    time, rate = "timestamp_micros(unix_micros(proctime()))", int(options.pop("rowspersecond", 1))
    if "rowsperbatch" in options:  # a batch is a second
        rate, start = int(options.pop("rowsperbatch")), int(options.pop("starttimestamp", 0))
        time = f"timestamp_millis({start} + value DIV {rate} * {int(options.pop('advancemillisperbatch', 1000))})"
    options |= {"connector": "datagen", "rows_per_second": str(rate), "fields.value.kind": "sequence"}
    options |= {"fields.value.start": "0", "fields.value.end": str(1 << 62)}
    return view(f"SELECT {time} AS `timestamp`, value FROM {{}}", True, f"(value BIGINT) WITH ({pairs(options)})")


def local_rows(self: Any, client: Any) -> Any:
    """Returns the rows of createDataFrame as a query."""

    def plain(value: Any) -> str:
        return base64.b64encode(value).decode() if isinstance(value, bytes) else str(value).replace(" ", "T", 1)

    schema = ask("type", value=self._schema or from_arrow_schema(self._table.schema).json())["sql"]
    rows = [] if self._table is None else self._table.to_pylist(maps_as_pydicts="strict")
    arguments = f"{text(json.dumps(rows, default=plain))}, {text(f'ARRAY<{schema}>')}, map('mode', 'FAILFAST')"
    query = SQL(f"SELECT inline(from_json({arguments}))")
    query._root_plan_id = self._plan_id  # by which columns name their DataFrame
    return query.plan(client)
