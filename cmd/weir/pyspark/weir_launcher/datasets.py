"""The functions of pyspark.pipelines and of dlt. Each declares the statement that a pipeline in SQL would have."""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any

from pyspark.errors import AnalysisException
from pyspark.sql import SparkSession
from pyspark.sql import functions as F

from .graph import Statement, ask, declared, location, quoted, table_name, text

Rules = dict[str, str] | None
Decorator = Callable[[Any], Any]
flows: dict[str, list[Callable[[], Any]]] = {}  # what gives their DataFrames, by their targets
sinks: set[str] = set()


def translate(frame: Any) -> Any:
    if not hasattr(frame, "_plan"):
        raise AnalysisException(f"the function of a dataset must return a DataFrame, not {type(frame).__name__}")
    return ask("query", relation=frame._plan.plan(frame.sparkSession.client))


def pairs(options: dict[str, Any]) -> str:
    return ", ".join(f"{text(key)} = {text(value)}" for key, value in options.items())


def constraints(rules: Rules, action: str) -> list[str]:
    return [f"CONSTRAINT {quoted(name)} EXPECT ({rule}\n){action}" for name, rule in (rules or {}).items()]


def expecting(action: str, rules: Rules) -> Decorator:
    def decorate(function: Any) -> Any:
        vars(function).setdefault("weir_constraints", [])[:0] = constraints(rules, action)
        return function

    return decorate


DROP, FAIL = " ON VIOLATION DROP ROW", " ON VIOLATION FAIL UPDATE"


def clauses(
    rules: list[str],
    comment: str | None = None,
    spark_conf: Rules = None,
    table_properties: Rules = None,
    partition_cols: list[str] | None = None,
    cluster_by: list[str] | None = None,
    cluster_by_auto: bool = False,
    schema: Any = None,
    format: str | None = None,
    expect_all: Rules = None,
    expect_all_or_drop: Rules = None,
    expect_all_or_fail: Rules = None,
) -> str:
    """Returns what follows the name of a table. An argument that SQL has no clause for is a TypeError."""
    if (format or "delta").lower() != "delta":
        raise AnalysisException(f"a table of a pipeline is a Delta table: remove the format {format}")
    for key, value in (spark_conf or {}).items():
        ask("set", key=key, value=str(value), of_dataset=True)
    columns = [schema if isinstance(schema, str) else ask("type", value=schema.json())["ddl"]] if schema else []
    columns += rules + constraints(expect_all, "") + constraints(expect_all_or_drop, DROP)
    columns += constraints(expect_all_or_fail, FAIL)
    parts = {
        "({}\n)": "\n, ".join(column.rstrip(", \n") for column in columns),
        "PARTITIONED BY ({})": ", ".join(map(quoted, partition_cols or ())),
        "CLUSTER BY {}": f"({', '.join(map(quoted, cluster_by))})" if cluster_by else "AUTO" * cluster_by_auto,
        "COMMENT {}": comment and text(comment),
        "TBLPROPERTIES ({})": pairs(table_properties or {}),
    }
    return " ".join(form.format(value) for form, value in parts.items() if value)


def dataset(kind: str, query_function: Any = None, name: str | None = None, **options: Any) -> Any:
    """Is the decorator of a table or a view, with or without arguments."""
    if isinstance(query_function, str):  # Databricks takes the name first
        query_function, name = None, query_function
    if query_function is None:
        return functools.partial(dataset, kind, name=name, **options)
    name = name or query_function.__name__
    private = "PRIVATE " * any([options.pop("private", False), options.pop("temporary", False)])

    def write() -> str:
        rules = vars(query_function).get("weir_constraints", [])
        head, query = clauses(rules, **options), translate(frame())
        statement.temporary = kind == "TEMPORARY LIVE VIEW" and not rules  # SQL stores a view with constraints
        actual = "MATERIALIZED VIEW" if kind == "STREAMING TABLE" and not query["streaming"] else kind
        return f"CREATE {private}{actual} {table_name(name)} {head} AS {query['sql']}"

    statement = Statement(name, write, f"CREATE {kind} {table_name(name)} AS", kind == "TEMPORARY LIVE VIEW")
    frame = declared(query_function, statement)
    return query_function  # for expectations above this decorator


def create_streaming_table(name: str, private: bool = False, temporary: bool = False, **options: Any) -> None:
    kind = "PRIVATE " * (private or temporary) + "STREAMING TABLE"
    Statement(name, lambda: f"CREATE {kind} {table_name(name)} {clauses([], **options)}")


def flow_head(name: str | None, comment: str | None = None) -> str:
    return f"CREATE FLOW {table_name(name)} {f'COMMENT {text(comment)}' if comment else ''} AS " if name else ""


def append_flow(
    target: str, name: str | None = None, spark_conf: Rules = None, comment: str | None = None, once: bool = False
) -> Decorator:
    def decorate(function: Any) -> Any:
        def rows() -> Any:
            if "weir_constraints" in vars(function):
                raise AnalysisException(f"a flow has no expectations: give them to the table {target}")
            clauses([], spark_conf=spark_conf)
            return frame()

        head = flow_head(name or function.__name__, comment)
        head += f"INSERT {'ONCE ' * once}INTO {table_name(target)} BY NAME"

        def write() -> str:
            return "" if target in sinks else f"{head} {translate(rows())['sql']}"

        frame = declared(function, Statement(target, write, head))
        flows.setdefault(target, []).append(rows)
        return function

    return decorate


def create_sink(name: str, format: str, options: Rules = None) -> None:
    """Declares one INSERT for all flows of the sink."""
    given = {key.lower(): value for key, value in (options or {}).items()}
    given.pop("checkpointlocation", "")
    given |= {"path": location(given["path"])} if "path" in given else {}

    def write() -> str:
        if name not in flows:
            raise AnalysisException(f"nothing writes the sink {name}: add an append_flow")
        rows = functools.reduce(lambda a, b: a.unionByName(b), (frame() for frame in flows[name]))
        if format == "kafka":
            if "topic" not in given or {"headers", "partition"} & set(rows.columns):
                raise AnalysisException("a Kafka sink takes the option topic, and only the columns key and value")
            key = F.col("key") if "key" in rows.columns else F.lit(None)
            rows = rows.select(key.cast("binary").alias("key"), F.col("value").cast("binary").alias("value"))
            own = {"connector": "kafka", "format": "raw", "key.format": "raw", "key.fields": "key"}
            own["value.fields-include"] = "EXCEPT_KEY"
        elif format == "delta":
            own = {"connector": "delta", "table": given.pop("tablename", "") or given.pop("path", "")}
        else:
            own = {"connector": "filesystem", "format": format}
        own |= {key.replace("kafka.", "properties.", 1): value for key, value in given.items()}
        return f"CREATE TABLE {quoted(name)} WITH ({pairs(own)}) AS {translate(rows)['sql']}"

    sinks.add(name)
    Statement(name, write, f"CREATE TABLE {quoted(name)} WITH ('connector' = 'blackhole') AS", temporary=True)


def create_auto_cdc_flow(
    target: str,
    source: str,
    keys: list[Any],
    sequence_by: Any,
    apply_as_deletes: Any = None,
    column_list: list[Any] | None = None,
    except_column_list: list[Any] | None = None,
    stored_as_scd_type: int | str | None = None,
    name: str | None = None,
    ignore_null_updates: bool = False,
    apply_as_truncates: Any = None,
    track_history_column_list: list[Any] | None = None,
    track_history_except_column_list: list[Any] | None = None,
    where: Any = None,
    once: bool = False,
    flow_name: str | None = None,
) -> None:
    def sql(value: Any) -> Any:
        if value is None or isinstance(value, str):
            return value and value + "\n"
        client = SparkSession.active().client
        return ask("expression", relation=read(source)._plan.plan(client), expression=value.to_plan(client))

    def names(columns: list[Any] | None) -> str:
        return ", ".join(table_name(column) if isinstance(column, str) else sql(column) for column in columns or ())

    def write() -> str:
        parts = {
            "KEYS ({})": names(keys),
            "WHERE {}": sql(where),
            "{}": "IGNORE NULL UPDATES" * bool(ignore_null_updates),
            "APPLY AS DELETE WHEN {}": sql(apply_as_deletes),
            "APPLY AS TRUNCATE WHEN {}": sql(apply_as_truncates),
            "SEQUENCE BY {}": sql(sequence_by),
            "COLUMNS ({})": names(column_list),
            "COLUMNS * EXCEPT ({})": names(except_column_list),
            "STORED AS SCD TYPE {}": stored_as_scd_type,
            "TRACK HISTORY ON ({})": names(track_history_column_list),
            "TRACK HISTORY ON * EXCEPT ({})": names(track_history_except_column_list),
        }
        head = f"{flow_head(name or flow_name)}AUTO CDC {'ONCE ' * once}INTO {table_name(target)}"
        return f"{head} FROM STREAM {table_name(source)} " + " ".join(f.format(v) for f, v in parts.items() if v)

    Statement(target, write, f"{flow_head(target + ' flow')}INSERT INTO {table_name(target)} BY NAME")


def read(name: str) -> Any:
    return SparkSession.active().read.table(name)


def missing(name: str) -> Any:
    raise AttributeError(f"pipelines have no {name} in Weir: see docs/reference/streaming-sql/pipelines.md")


API: dict[str, Any] = {
    "table": functools.partial(dataset, "STREAMING TABLE"),
    "materialized_view": functools.partial(dataset, "MATERIALIZED VIEW"),
    "temporary_view": functools.partial(dataset, "TEMPORARY LIVE VIEW"),
    "create_streaming_table": create_streaming_table,
    "append_flow": append_flow,
    "create_sink": create_sink,
    "create_auto_cdc_flow": create_auto_cdc_flow,
    "read": read,
    "read_stream": lambda name: SparkSession.active().readStream.table(name),
}
for suffix, action in {"": "", "_or_drop": DROP, "_or_fail": FAIL}.items():
    API["expect_all" + suffix] = functools.partial(expecting, action)
    API["expect" + suffix] = lambda name, inv, action=action: expecting(action, {name: inv})
# Databricks has had other names for the same.
for old, new in {
    "view": "temporary_view",
    "create_view": "temporary_view",
    "create_table": "table",
    "create_target_table": "create_streaming_table",
    "create_streaming_live_table": "create_streaming_table",
    "apply_changes": "create_auto_cdc_flow",
    "readStream": "read_stream",
}.items():
    API[old] = API[new]
