"""Restores the results of spark-submit where the client's plans would give others."""

import inspect
from typing import Any

from pyspark.sql.connect import functions
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.group import GroupedData

AGGREGATES = {"mean": "avg", "average": "avg", "std": "stddev", "size": "count"}


def install() -> None:
    fill, aggregate, of_numbers = DataFrame.fillna, GroupedData.agg, GroupedData._numeric_agg

    def fillna(self: Any, value: Any, subset: Any = None) -> Any:
        frame = fill(self, value, subset)
        if isinstance(value, dict) and len(value) == 1:  # One value alone would skip a column of another type.
            frame._plan.cols *= 2
            frame._plan.values *= 2
        return frame

    def agg(self: Any, *exprs: Any) -> Any:
        if len(exprs) == 1 and isinstance(exprs[0], dict):
            exprs = ({column: AGGREGATES.get(name.lower(), name) for column, name in exprs[0].items()},)
        return aggregate(self, *exprs)

    def agg_all(self: Any, *exprs: Any) -> Any:
        return self.groupBy().agg(*exprs)

    def of_any_case(self: Any, function: str, cols: list[str]) -> Any:
        spelled = {name.lower(): name for name in self._df.columns}
        frame = of_numbers(self, function, [spelled.get(name.lower(), name) for name in cols])  # checks the types
        return self.agg(*(getattr(functions, function)(name) for name in cols)) if cols else frame

    GroupedData._numeric_agg = of_any_case
    DataFrame.fillna, GroupedData.agg, DataFrame.agg = fillna, agg, agg_all
    for name in ("fillna", "dropna", "replace"):
        setattr(DataFrame, name, with_empty_subset(getattr(DataFrame, name)))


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
