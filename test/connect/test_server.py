# mypy: allow-untyped-decorators
"""Sessions, settings, results and errors, as the client sees them."""

import sys
import uuid
from concurrent.futures import ThreadPoolExecutor
from datetime import date, datetime, timedelta
from decimal import Decimal
from typing import Any

import grpc
import pandas as pd
import pyarrow as pa
import pytest
from harness import PATIENCE, SHARED, Process, Weir, connect, eventually, free_port, rows
from pyspark import errors
from pyspark.sql import Row
from pyspark.sql import types as T
from pyspark.sql.connect import functions as F
from pyspark.sql.connect import proto
from pyspark.sql.connect.plan import SQL
from pyspark.sql.connect.session import SparkSession

VALUES = {
    "boolean": True,
    "tinyint": -128,
    "smallint": 32767,
    "int": -1,
    "bigint": 2**63 - 1,
    "float": 1.5,
    "double": 1e300,
    "decimal(5,2)": Decimal("-1.50"),
    "decimal(38,10)": Decimal("1234567890123456789012345678.0123456789"),
    "string": "日本\n'${x}",
    "binary": b"\x00\xff",
    "date": date(1969, 12, 31),
    "timestamp": datetime(2026, 3, 29, 1, 2, 3, 4),
    "timestamp_ntz": datetime(1900, 1, 1),
    "interval day to second": timedelta(days=-1, microseconds=1),
    "void": None,
    "array<array<int>>": [[1, None], [], None],
    "map<string,date>": {"a": None},
    "struct<a:int not null,b:array<string>>": Row(a=1, b=["x"]),
}
ROWS = [tuple(VALUES.values()), (None,) * len(VALUES)]
SCHEMA = ", ".join(f"c{i} {name}" for i, name in enumerate(VALUES))

FAILURES = [
    ("missing", errors.AnalysisException, "UNRESOLVED_COLUMN.WITH_SUGGESTION"),
    ("missing(id)", errors.AnalysisException, "UNRESOLVED_ROUTINE"),
    ("(SELECT 1 FROM missing)", errors.AnalysisException, "TABLE_OR_VIEW_NOT_FOUND"),
    ("(id +", errors.ParseException, "PARSE_SYNTAX_ERROR"),
    ("1 / id", errors.ArithmeticException, "DIVIDE_BY_ZERO"),
    ("1 % id", errors.ArithmeticException, "REMAINDER_BY_ZERO"),
    ("9223372036854775807 + (id + 1)", errors.ArithmeticException, "ARITHMETIC_OVERFLOW"),
    ("CAST(id + 300 AS TINYINT)", errors.ArithmeticException, "CAST_OVERFLOW"),
    ("CAST('a' || id AS INT)", errors.NumberFormatException, "CAST_INVALID_INPUT"),
    ("CAST('a' || id AS DATE)", errors.DateTimeException, "CAST_INVALID_INPUT"),
    ("to_date('a' || id, 'yyyy')", errors.DateTimeException, "CANNOT_PARSE_TIMESTAMP"),
    ("array(1)[int(id) + 4]", errors.ArrayIndexOutOfBoundsException, "INVALID_ARRAY_INDEX"),
    ("element_at(array(1), int(id) + 4)", errors.ArrayIndexOutOfBoundsException, "INVALID_ARRAY_INDEX_IN_ELEMENT_AT"),
    ("raise_error('x' || id)", errors.SparkRuntimeException, "USER_RAISED_EXCEPTION"),
]


def test_values_return_unchanged(spark: SparkSession) -> None:
    frame = spark.createDataFrame(ROWS, SCHEMA)
    assert [tuple(row) for row in frame.collect()] == ROWS
    for empty in frame.limit(0), spark.createDataFrame([], frame.schema):
        assert (empty.collect(), empty.schema) == ([], frame.schema)
    twins = T.StructType().add("a", "long", False, {"comment": "key"}).add("a", "string")
    frame = spark.createDataFrame([(1, "x")], twins)
    assert (frame.schema, rows(frame)) == (twins, [(1, "x")])
    assert twins.toDDL() == "a BIGINT NOT NULL COMMENT 'key',a STRING"
    assert spark.range(1).select(F.parse_json(F.lit('{"a":"${b}"}'))).first()[0].toPython() == {"a": "${b}"}
    table = pd.DataFrame({"n": [1, 2], "s": ["a", None], "t": pd.to_datetime(["2026-01-01", None])})
    pd.testing.assert_frame_equal(spark.createDataFrame(table).toPandas(), table)


def test_large_results_keep_their_order_beside_other_queries(spark: SparkSession) -> None:
    frame = spark.range(300_000).orderBy(F.desc("id"))
    unread = frame.toLocalIterator()
    assert next(unread).id == 299_999
    assert frame.toArrow()["id"].to_pylist() == list(reversed(range(300_000)))
    assert next(unread).id == 299_998
    unread.close()
    wide = spark.range(3).selectExpr("array(repeat(string(id), 4000000)) AS a").toArrow()["a"]
    assert wide.num_chunks > 1 and wide.to_pylist() == [[digit * 4_000_000] for digit in "012"]


def test_show(spark: SparkSession) -> None:
    values = [("日本", [None], b"\n"), ("a\nbcdefg", None, b"")]
    frame = spark.createDataFrame(values, "s string, a array<int>, b binary")
    assert frame._show_string(truncate=6).splitlines() == [
        "+------+------+----+",
        "|     s|     a|   b|",
        "+------+------+----+",
        "|  日本|[NULL]|[0A]|",
        "|a\\n...|  NULL|  []|",
        "+------+------+----+",
    ]
    assert spark.range(5)._show_string(1, vertical=True) == "-RECORD 0--\n id  | 0   \nonly showing top 1 row"


def test_notebooks_get_html(spark: SparkSession) -> None:
    spark.conf.set("spark.sql.repl.eagerEval.enabled", "true")
    spark.conf.set("spark.sql.repl.eagerEval.maxNumRows", "1")
    frame = spark.range(2).selectExpr("id", "'<b>' AS `a&b`")
    table = "<table border='1'>\n<tr><th>id</th><th>a&amp;b</th></tr>\n<tr><td>0</td><td>&lt;b&gt;</td></tr>\n</table>"
    assert frame._repr_html_() == table + "\nonly showing top 1 row\n"
    assert frame.limit(1)._repr_html_() == table + "\n"


def check_failures(session: SparkSession) -> None:
    for text, exception, condition in FAILURES:
        with pytest.raises(exception) as raised:
            session.range(1).selectExpr(text).collect()
        assert raised.value.getCondition() == condition, text


def test_errors(spark: SparkSession) -> None:
    check_failures(spark)
    with pytest.raises(errors.SparkRuntimeException, match="éé"):
        spark.range(1).select(F.raise_error("é" * 50_000)).collect()
    with pytest.raises(errors.UnsupportedOperationException, match="observe: compute"):
        spark.range(1).observe("metrics", F.count("id")).collect()


def test_schemas_show_and_errors_equal_sparks(spark: SparkSession, real: SparkSession) -> None:
    check_failures(real)
    for session in spark, real:
        session.conf.set("spark.sql.session.timeZone", "Europe/Oslo")
    ours, theirs = (session.createDataFrame(ROWS, SCHEMA) for session in (spark, real))
    assert (ours.schema, ours.collect()) == (theirs.schema, theirs.collect())
    for arguments in (20, True, False), (1, False, False), (0, 3, False), (1, 5, True), (0, True, True):
        assert ours._show_string(*arguments) == theirs._show_string(*arguments)


def test_settings(spark: SparkSession) -> None:
    columns = "hour(timestamp_seconds(id))", "1 / id"
    settings = {"spark.sql.session.timeZone": "Asia/Tokyo", "spark.sql.ansi.enabled": "false", "my.own": "x"}
    spark.conf._set_all(settings, silent=True)  # as a builder does
    assert (rows(spark.range(1).selectExpr(*columns)), spark.conf.getAll) == ([(9, None)], settings)
    spark.conf.unset("spark.sql.session.timeZone")
    frame = spark.range(1).selectExpr(*columns)
    assert (rows(frame), spark.conf.get("spark.sql.session.timeZone")) == ([(0, None)], "UTC")
    for key in "spark.sql.caseSensitive", "spark.sql.legacy.unheardOf", "spark.sql.timestampType":
        with pytest.raises(errors.AnalysisException, match=key):
            spark.conf._set_all({key: "true"}, silent=True)
        assert spark.conf.get(key, "unset") == "unset"
    with pytest.raises(errors.SparkNoSuchElementException):
        spark.conf.get("my.other")


def test_analysis_computes_no_rows(spark: SparkSession) -> None:
    first, same, other = (spark.range(n).selectExpr("1 / id AS x") for n in (1, 1, 2))
    assert (first.dtypes, first.isStreaming, spark.version) == ([("x", "double")], False, "4.2.0")
    assert first.sameSemantics(same) and first.semanticHash() == same.semanticHash()
    assert not first.sameSemantics(other)
    assert "RANGE" in first._explain_string().split("== SQL ==")[0].upper()


def test_a_broken_call_continues_and_repeats_no_write(spark: SparkSession) -> None:
    client, stub, headers = spark.client, spark.client._stub, spark.client._builder.metadata()

    def execute(plan: Any, operation: str) -> Any:
        request = client._execute_plan_request_with_metadata(operation)
        request.plan.CopyFrom(plan)
        request.request_options.add().reattach_options.reattachable = True
        return stub.ExecutePlan(request, metadata=headers)

    def reattach(operation: str, last: str | None = None) -> list[Any]:
        ids = {"session_id": spark.session_id, "operation_id": operation, "last_response_id": last}
        return list(stub.ReattachExecute(proto.ReattachExecuteRequest(**ids), metadata=headers))

    read, write, again = (str(uuid.uuid4()) for _ in range(3))
    call = execute(spark.range(200_000)._plan.to_proto(client), read)
    first = next(call)
    call.cancel()
    *rest, last = reattach(read, first.response_id)
    parts = [pa.ipc.open_stream(response.arrow_batch.data).read_all() for response in (first, *rest)]
    assert rest and last.HasField("result_complete")
    assert pa.concat_tables(parts)["id"].to_pylist() == list(range(200_000))

    spark.sql("CREATE TABLE t (n INT) USING DELTA")
    insert = proto.Plan(command=SQL("INSERT INTO t VALUES (1)").command(client))
    assert list(execute(insert, write)) == reattach(write) == list(execute(insert, write))
    assert spark.table("t").count() == 1
    with pytest.raises(grpc.RpcError, match="OPERATION_NOT_FOUND"):
        reattach(again)
    list(execute(insert, again))
    assert spark.table("t").count() == 2


def test_interrupt(spark: SparkSession) -> None:
    def endless() -> None:
        spark.addTag("slow")
        spark.range(10**15).selectExpr("max(id % 7)").collect()

    running = ThreadPoolExecutor().submit(endless)
    eventually("an interrupt", lambda: spark.interruptTag("slow") or running.done())
    assert "OPERATION_CANCELED" in str(running.exception(PATIENCE))
    assert spark.range(2).count() == 2


def test_a_private_server_needs_its_secret_and_ends_with_its_input(weir: Weir) -> None:
    with weir.serve("--spark-private") as server:
        for remote in server.remote() + "x", server.remote().split("/;")[0]:
            with connect(remote) as stranger, pytest.raises(errors.PySparkException, match="belongs to one script"):
                stranger.conf.get("spark.sql.ansi.enabled")
        server.popen.communicate(timeout=PATIENCE)
        assert server.popen.returncode == 0


def test_sessions_are_bounded_and_end_with_their_server(weir: Weir) -> None:
    flags = "--spark-listen", f"127.0.0.1:{free_port()}", "--connections", "1"
    with weir.serve(*flags) as server:
        with connect(server.remote()) as first, connect(server.remote()) as second:
            first.conf.set("my.own", "x")
            with pytest.raises(errors.PySparkException, match="--connections"):
                second.conf.set("my.own", "y")
        with connect(server.remote()) as third:
            assert third.conf.get("my.own", None) is None
            server.kill()
            with weir.serve(*flags) as restarted:
                restarted.remote()
                with pytest.raises(errors.PySparkException, match="SESSION_CHANGED"):
                    third.conf.get("my.own", None)


@pytest.mark.long
def test_the_action_of_a_killed_client_frees_its_slot(weir: Weir) -> None:
    script = weir.folder / "endless.py"
    script.write_text(
        "import sys, pyspark.sql\n"
        "spark = pyspark.sql.SparkSession.builder.remote(sys.argv[1]).getOrCreate()\n"
        "spark.range(10**15).selectExpr('max(id % 7)').collect()\n"
    )
    temp = weir.folder / "temp"
    temp.mkdir()
    with weir.serve(*SHARED, "--queries", "1", "--threads", "1", "--temp", temp) as server:
        with Process(sys.executable, script, server.remote(), cwd=weir.folder, env=weir.env):
            eventually("the file for its result", lambda: list(temp.rglob("*.parquet")))
        with connect(server.remote()) as other:
            assert ThreadPoolExecutor().submit(other.range(2).count).result(PATIENCE) == 2
