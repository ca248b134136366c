"""Fixes a DataFrame when it is defined. Under spark-submit, each call copies its arguments to the JVM.

The client instead keeps references to them, and reads them in each action. The server keeps the session's part of a
definition: see definitions.go. udfs.py pickles the functions.
"""

import copy
from collections.abc import MappingView
from typing import Any

import pyarrow
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.expressions import Expression
from pyspark.sql.connect.group import GroupedData
from pyspark.sql.connect.plan import LogicalPlan
from pyspark.sql.connect.window import WindowSpec
from pyspark.sql.types import DataType


def install() -> None:
    """Whatever a part of a plan stores is copied, so the rule also holds for methods that the client adds later."""
    parts: list[Any] = [LogicalPlan, Expression, GroupedData, WindowSpec, DataFrame]
    for part in parts:
        part.__setattr__ = store_copy


def store_copy(self: object, name: str, value: Any) -> None:
    object.__setattr__(self, name, snapshot(value))


def snapshot(value: Any) -> Any:
    """Copies what a script can change. Plans and columns never change, and are shared."""
    if value is None or isinstance(value, (str, int, Expression, LogicalPlan)):
        return value
    if isinstance(value, dict):
        return {key: snapshot(item) for key, item in value.items()}
    if isinstance(value, (list, MappingView)):
        items: Any = value
        return [snapshot(item) for item in items]
    if type(value) is tuple:
        return tuple(map(snapshot, value))
    if isinstance(value, (set, bytearray, DataType)):
        return copy.deepcopy(value)
    if isinstance(value, pyarrow.Table):  # It may share its memory with the script's pandas or NumPy data.
        sink = pyarrow.BufferOutputStream()
        with pyarrow.ipc.new_stream(sink, value.schema) as writer:
            writer.write_table(value)
        return pyarrow.ipc.open_stream(sink.getvalue()).read_all()
    return value
