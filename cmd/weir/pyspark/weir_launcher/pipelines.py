"""Runs the files of a project's pipelines with a session that has no server, and answers weir's questions."""

from __future__ import annotations

import base64
import os
import sys
import types
from pathlib import Path
from typing import Any

import pyspark.pipelines
from pyspark import cloudpickle
from pyspark.errors import AnalysisException, utils
from pyspark.sql import SparkSession
from pyspark.sql.connect import client, proto
from pyspark.sql.connect import types as connect_types
from pyspark.sql.connect.client.core import DefaultChannelBuilder

from . import classic, dataframes, datasets, definitions, graph, inputs, udfs
from .graph import Statement, ask

ADDRESS = "sc://127.0.0.1:1/"  # nothing connects to it
schemas: list[str] = []  # the default one of each pipeline


class NoServer:
    """Is the channel of the session."""

    def __getattr__(self, name: str) -> Any:
        return lambda *args, **options: self.refuse

    def refuse(self, *args: Any, **options: Any) -> None:
        raise AnalysisException("a pipeline only declares datasets: it cannot compute or write rows, as collect does")


def configure(_: Any, operation: Any) -> Any:
    for pair in operation.set.pairs:
        ask("set", key=pair.key, value=pair.value)
    pairs = [(key, ask("get", key=key, required=True)) for key in operation.get.keys]
    for pair in operation.get_with_default.pairs:
        value = ask("get", key=pair.key)
        pairs.append((pair.key, pair.value if value is None and pair.HasField("value") else value))
    return types.SimpleNamespace(pairs=pairs, warnings=[])


def analyze(_: Any, method: str, plan: Any = None, **given: str) -> Any:
    if method == "spark_version":
        return types.SimpleNamespace(spark_version=pyspark.__version__)
    if method in ("schema", "is_streaming"):
        found = ask("query", relation=plan.root)
    elif method in ("ddl_parse", "json_to_ddl"):
        found = ask("type", value=given.popitem()[1])
    else:
        return None if method in ("persist", "unpersist") else NoServer().refuse()
    parsed = connect_types.proto_schema_to_pyspark_data_type(proto.DataType.FromString(base64.b64decode(found["type"])))
    return types.SimpleNamespace(schema=parsed, parsed=parsed, is_streaming=found["streaming"], ddl_string=found["ddl"])


def command(_: Any, message: Any, *args: Any) -> Any:
    return (None, {}, None) if message.HasField("sql_command") else NoServer().refuse()


def register_function(_: Any, request: Any) -> None:
    ask("register", expression=request.plan.command.register_function)


def install() -> None:
    os.environ.update(SPARK_REMOTE=ADDRESS, SPARK_CONNECT_MODE_ENABLED="1")
    utils._enable_debugging_cache = False
    DefaultChannelBuilder.toChannel = lambda self: NoServer()
    own: Any = client.SparkConnectClient
    own.config, own._analyze, own.execute_command, own._execute = configure, analyze, command, register_function
    classic.configure_sessions(ADDRESS, {}, lambda: None)
    classic.add_context()
    dataframes.install()
    definitions.install()
    udfs.install(portable=True)
    inputs.install()
    # The bytes of a pickle are the version of its function, which must not change when the function moves.
    reducers = cloudpickle.Pickler._dispatch_table
    reduce = reducers[types.CodeType]
    reducers[types.CodeType] = lambda code: reduce(code.replace(co_filename=code.co_name, co_firstlineno=1))
    arguments = cloudpickle.Pickler._function_getnewargs

    def without_path(self: Any, function: Any) -> Any:
        code, names, *others = arguments(self, function)
        for name in ("__file__", "__path__"):
            names.pop(name, None)
        return code, names, *others

    cloudpickle.Pickler._function_getnewargs = without_path
    sys.modules["dlt"] = types.ModuleType("dlt")
    for module in (sys.modules["dlt"], pyspark.pipelines):
        vars(module).update(datasets.API, __all__=list(datasets.API), __getattr__=datasets.missing)


def load(pipelines: list[dict[str, Any]]) -> list[str]:
    """Runs each file once, and returns the stored datasets. A file can import from its folder and those above it."""
    root, path = Path(graph.ROOT), list(sys.path)
    for number, pipeline in enumerate(pipelines):
        schemas.append(pipeline["schema"])
        Statement.files |= {str(root / file): number for file in pipeline["files"] or ()}
    for file in map(Path, Statement.files):
        running = Statement.current = Statement(file.stem)
        running.file = str(file)
        if running.file not in graph.local_modules():
            sys.path[:] = [str(folder) for folder in file.parents if folder.is_relative_to(root)] + path
            names = {"__name__": "weir_pipeline", "__file__": running.file}
            names["__package__"] = ".".join(file.relative_to(root).parts[:-1])
            try:
                names["spark"] = vars(sys.modules["builtins"])["spark"] = SparkSession.builder.getOrCreate()
                exec(compile(file.read_bytes(), file, "exec", dont_inherit=True), names)
            except (Exception, SystemExit) as error:
                running.report(error)
        Statement.finished |= {running.file, *graph.local_modules()}
    return [statement.key(schemas) for statement in Statement.all if not statement.temporary]


def define(name: str) -> list[dict[str, Any]]:
    """Returns the statements of a name in the lake, or else of the temporary view that it means."""
    found = [statement for statement in Statement.all if statement.key(schemas) == name]
    found = found or [s for s in Statement.all if s.temporary and s.key(schemas) == name.rpartition(".")[2]]
    return [statement.describe() | {"name": statement.key(schemas)} for statement in found]


def finish() -> dict[str, Any]:
    statements = [statement.describe() | {"name": statement.key(schemas)} for statement in Statement.all]  # it grows
    modules = [graph.relative(file) for file in graph.local_modules() if file.startswith(graph.ROOT)]
    return {"statements": statements, "faults": Statement.faults, "modules": modules}


def main() -> None:
    sys.dont_write_bytecode = True  # the project's folder stays as it is
    install()
    graph.handlers.update(load=load, define=define, finish=finish)
    graph.serve()
