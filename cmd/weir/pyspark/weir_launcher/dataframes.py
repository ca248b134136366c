"""Restores the results of spark-submit where the client's plans would give others."""

import inspect
import struct
import warnings
from typing import Any

from pyspark.sql.connect import functions
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.group import GroupedData

from .context import StringRDD

AGGREGATES = {"mean": "avg", "average": "avg", "std": "stddev", "size": "count"}


def install() -> None:
    fill, aggregate, of_numbers = DataFrame.fillna, GroupedData.agg, GroupedData._numeric_agg
    to_json = DataFrame.toJSON

    def fillna(self: Any, value: Any, subset: Any = None) -> Any:
        frame = fill(self, value, subset)
        if isinstance(value, dict) and len(value) == 1:  # One value alone would skip a column of another type.
            frame._plan.cols *= 2
            frame._plan.values *= 2
        return frame

    def agg(self: Any, *exprs: Any) -> Any:
        if len(exprs) == 1 and isinstance(exprs[0], dict):
            names = exprs[0]
            exprs = ({key: AGGREGATES.get(names[key].lower(), names[key]) for key in in_jvm_order(list(names))},)
        return aggregate(self, *exprs)

    def agg_all(self: Any, *exprs: Any) -> Any:
        return self.groupBy().agg(*exprs)

    def of_any_case(self: Any, function: str, cols: list[str]) -> Any:
        spelled = {name.lower(): name for name in self._df.columns}
        frame = of_numbers(self, function, [spelled.get(name.lower(), name) for name in cols])  # checks the types
        return self.agg(*(getattr(functions, function)(name) for name in cols)) if cols else frame

    GroupedData._numeric_agg = of_any_case
    DataFrame.fillna, GroupedData.agg, DataFrame.agg = fillna, agg, agg_all
    DataFrame.toJSON = lambda self: StringRDD(to_json(self))
    for name in ("fillna", "dropna", "replace"):
        setattr(DataFrame, name, with_empty_subset(getattr(DataFrame, name)))
    for name in ("sample", "sampleBy", "randomSplit"):
        setattr(DataFrame, name, with_seed_warning(getattr(DataFrame, name)))


def in_jvm_order(keys: list[str]) -> list[str]:
    """A dictionary reaches Spark as a Java HashMap, then a Scala Map. Beyond four keys, that is a hash trie."""
    keys = sorted(keys, key=lambda key: (java_hash(key) ^ java_hash(key) >> 16) % 16)
    return keys if len(keys) <= 4 else in_trie_order(keys, 0)


def in_trie_order(keys: list[str], shift: int) -> list[str]:
    """A node has a slot for each value of five bits. Keys that are alone in theirs come first."""
    if len(keys) <= 1 or shift >= 32:
        return keys
    slots = [[key for key in keys if (scala_hash(key) >> shift) % 32 == slot] for slot in range(32)]
    slots.sort(key=lambda slot: len(slot) > 1)
    return [key for slot in slots for key in in_trie_order(slot, shift + 5)]


def java_hash(text: str) -> int:
    code = 0
    for (unit,) in struct.iter_unpack(">H", text.encode("utf-16-be")):
        code = (31 * code + unit) % 2**32
    return code


def scala_hash(text: str) -> int:
    code = (-511 * java_hash(text) - 1) % 2**32
    code = 17 * (code ^ code >> 14) % 2**32
    return code ^ code >> 10


def with_empty_subset(method: Any) -> Any:
    """The client sends an empty subset as it sends none, which means all columns."""

    def call(self: Any, *args: Any, **options: Any) -> Any:
        given = inspect.signature(method).bind(self, *args, **options).arguments
        if given.get("subset") not in ([], ()) or isinstance(given.get("value"), dict):
            return method(self, *args, **options)
        needed = given.get("thresh")
        if needed is None:
            needed = given.get("how") == "all"
        return self.filter("false") if needed > 0 else self

    return call


def with_seed_warning(method: Any) -> Any:
    """The server cannot warn: the client draws a seed if the script gives none. No other argument is an int."""

    def call(self: Any, *args: Any, **options: Any) -> Any:
        if any(type(value) is int for value in (*args, *options.values())):
            warnings.warn(f"{method.__name__}: a seed chooses other rows in Weir than in Spark", stacklevel=2)
        return method(self, *args, **options)

    return call
