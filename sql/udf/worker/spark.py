"""Calls the UDFs of PySpark scripts. The client's own converters give them the values that they get in Spark."""

from __future__ import annotations

import base64
import decimal
import inspect
import itertools
import json
import math
import pickle
import sys
from collections.abc import Callable, Iterator
from typing import Any

import numpy as np
import pandas as pd
import pyarrow as pa
from pyspark.sql import conversion, types
from pyspark.sql.pandas.types import from_arrow_type

from . import script
from .errors import Failed, Mismatch
from .values import EXACT

PLAIN, ARROW, PANDAS = "plain", "arrow", "pandas"
BATCH_ROWS = 10_000  # of an iterator over a group, as in Spark


def with_object_strings(data: Any) -> Any:
    """Returns a Series or a DataFrame with strings as pandas 2 has them.

    In pandas 3 a null string is NaN, and strings may be in several Arrow chunks. PySpark can convert neither.
    """
    if isinstance(data, pd.Series):
        return data.astype(object).where(data.notna(), None) if isinstance(data.dtype, pd.StringDtype) else data
    data = data.copy(deep=False)
    for i, dtype in enumerate(data.dtypes):
        if isinstance(dtype, pd.StringDtype):
            data.isetitem(i, with_object_strings(data.iloc[:, i]))
    return data


def unpickle(described: dict[str, Any]) -> Any:
    here = f"{sys.version_info.major}.{sys.version_info.minor}"
    if described["python"] != here:
        raise Failed(
            f"comes from Python {described['python']}, and {sys.executable} is {here}: "
            "run the script with that version, or name another interpreter in WEIR_PYTHON_INTERPRETER"
        )
    script.enter(described)
    try:
        return pickle.loads(base64.b64decode(described["pickle"]))
    except ModuleNotFoundError as error:
        raise Failed(
            f"cannot be loaded: {error}: start the script with weir run, which sends its own modules, "
            "and list packages in the project's requirements.txt"
        ) from None


class UDF:
    def __init__(self, described: dict[str, Any], result: pa.DataType) -> None:
        self.function, self.returns = unpickle(described)
        self.method, self.form, self.iterates = KINDS[described["eval_type"]]
        self.result = result
        self.type = result.value_type if self.method in (UDF.map_groups, UDF.map_batches) else result  # of returns
        self.safe, self.as_bytes = not described.get("unsafe"), not described.get("bytearrays")
        self.zone = "UTC"
        self.keywords: list[str] = []
        # These serve a function over an iterator of columns.
        self.waiting: list[Any] = []
        self.ended = False
        self.running: Iterator[Any] | None = None

    def compute(self, arguments: pa.StructArray) -> pa.Array:
        if len(arguments) == 0:
            return pa.nulls(0, self.result)
        header, *columns = arguments.flatten()
        self.zone, *self.keywords = header[0].as_py().split(",")
        result = self.method(self, columns, len(arguments))
        if len(result) != len(arguments):
            raise Failed(f"it returned {len(result)} values for {len(arguments)} rows: return one for each row")
        return result

    def call(self, *values: Any) -> Any:
        first = len(values) - len(self.keywords)
        return self.function(*values[:first], **dict(zip(self.keywords, values[first:], strict=True)))

    def each_row(self, columns: list[pa.Array], count: int) -> pa.Array:
        rows = zip(*map(self.to_values, columns), strict=True) if columns else [()] * count
        call = self.call if self.keywords else self.function
        results = [call(*row) for row in rows]
        if self.form == PLAIN:
            results = [or_null(value, self.returns) for value in results]
        convert = conversion.LocalDataToArrowConversion._create_converter(self.returns)
        results = [convert(value) for value in results]
        try:
            return pa.array(results, self.type)
        except pa.ArrowInvalid:
            return pa.array(results).cast(self.type, safe=self.safe)

    def each_batch(self, columns: list[pa.Array], count: int) -> pa.Array:
        values = [self.to_column(column, f"_{i}", frames=True) for i, column in enumerate(columns)]
        if not self.iterates:
            return self.from_column(self.call(*values))
        # The function stays suspended between batches, so that it loads its model once. It starts again after it has
        # failed, or has read ahead and so found the end of its input.
        self.waiting, self.ended = [one_or_tuple(values)], False
        running, self.running = self.running, None
        running, parts = running or iter(self.function(self.feed())), []
        for part in running:
            parts.append(self.from_column(part))
            if sum(map(len, parts)) >= count and not self.ended:
                self.running = running
                break
        return self.concat(parts)

    def feed(self) -> Iterator[Any]:
        while self.waiting:
            yield self.waiting.pop()
        self.ended = True

    def aggregate(self, columns: list[pa.Array], _: int) -> pa.Array:
        results = []
        for group in columns[0]:
            values = [self.to_column(column, f"_{i}") for i, column in enumerate(group.values.flatten())]
            result = self.function(iter([one_or_tuple(values)])) if self.iterates else self.call(*values)
            results.append(self.from_column(pd.Series([result]) if self.form == PANDAS else pa.array([result])))
        return self.concat(results)

    def map_groups(self, columns: list[pa.Array], _: int) -> pa.Array:
        return self.transform(columns[0], takes_key=len(inspect.getfullargspec(self.function).args) == 2)

    def map_batches(self, columns: list[pa.Array], _: int) -> pa.Array:
        return self.transform(columns[0], takes_key=False)

    def transform(self, groups: pa.Array, takes_key: bool) -> pa.Array:
        results = []
        for group in groups:
            rows, *keys = group.values.flatten()
            tables = []
            if len(rows):
                firsts = (self.to_column(key[:1], "key")[0] for key in keys)
                arguments = [tuple(firsts)] if takes_key else []
                if self.iterates:
                    batches = (self.to_table(rows[i : i + BATCH_ROWS]) for i in range(0, len(rows), BATCH_ROWS))
                    tables = self.function(*arguments, batches)
                else:
                    tables = [self.function(*arguments, self.to_table(rows))]
            results.append(self.concat([self.from_table(table) for table in tables]))
        offsets = pa.array([0, *itertools.accumulate(map(len, results))], pa.int32())
        return pa.ListArray.from_arrays(offsets, self.concat(results), self.result)

    def concat(self, parts: list[pa.Array]) -> pa.Array:
        return pa.concat_arrays(parts) if parts else pa.nulls(0, self.type)

    def to_values(self, column: pa.Array) -> list[Any]:
        convert = conversion.ArrowTableToRowsConversion._create_converter(
            from_arrow_type(column.type, prefer_timestamp_ntz=True), binary_as_bytes=self.as_bytes
        )
        return [convert(value) for value in column.to_pylist()]

    def to_column(self, column: pa.Array, name: str, frames: bool = False) -> Any:
        """Returns an argument as the function takes it. With frames, pandas gets a DataFrame for a struct."""
        column = column.cast(in_zone(column.type, self.zone))
        if self.form == ARROW:
            return column
        of = from_arrow_type(column.type, prefer_timestamp_ntz=True)
        converted = conversion.ArrowArrayToPandasConversion.convert(
            column, of, ser_name=name, timezone=self.zone, struct_in_pandas="dict", df_for_struct=frames
        )
        return with_object_strings(converted)

    def to_table(self, rows: pa.StructArray) -> Any:
        if self.form == PANDAS and self.method is UDF.map_groups:  # as in Spark, integers with nulls become floats
            columns = [self.to_column(*pair) for pair in zip(rows.flatten(), rows.type.names, strict=True)]
            return pd.concat(columns, axis=1, keys=rows.type.names)
        table = self.to_column(rows, "rows", frames=True)
        if self.form == PANDAS:
            return table
        return (pa.RecordBatch if self.iterates else pa.Table).from_struct_array(table)

    def from_column(self, result: Any) -> pa.Array:
        if self.form == PANDAS:
            expect(result, pd.DataFrame if isinstance(self.returns, types.StructType) else pd.Series)
            schema = types.StructType([types.StructField("result", self.returns)])
            result = conversion.PandasToArrowConversion.convert(
                [with_object_strings(result)],
                schema,
                timezone=self.zone,
                safecheck=self.safe,
                arrow_cast=True,
                assign_cols_by_name=True,
            ).column(0)
        if isinstance(result, pa.ChunkedArray):
            result = result.combine_chunks()
        expect(result, pa.Array)
        return result.cast(self.type, safe=self.safe)

    def from_table(self, table: Any) -> pa.Array:
        expect(table, pd.DataFrame if self.form == PANDAS else pa.RecordBatch if self.iterates else pa.Table)
        names, wanted = list(table.columns) if self.form == PANDAS else table.schema.names, self.returns.names
        if not names and len(table) == 0:
            return self.concat([])
        if self.method is UDF.map_batches and self.form == ARROW and len(names) == len(wanted):
            table, names = table.rename_columns(wanted), wanted  # mapInArrow matches columns by position
        elif self.method is UDF.map_batches:
            names = names[: len(wanted)]  # and mapInPandas allows further ones
        if len(names) != len(wanted) or any(isinstance(n, str) for n in names) and set(names) != set(wanted):
            raise Failed(f"it returned the columns {names}: return {wanted}")
        if len(table) == 0:
            return self.concat([])
        return self.from_column(table if self.form == PANDAS else table.select(wanted).to_struct_array())


# For each of PySpark's evaluation types: what computes it, the form of its values, and whether it takes an iterator.
KINDS: dict[int, tuple[Callable[[UDF, list[pa.Array], int], pa.Array], str, bool]] = {
    100: (UDF.each_row, PLAIN, False),
    101: (UDF.each_row, ARROW, False),
    200: (UDF.each_batch, PANDAS, False),
    204: (UDF.each_batch, PANDAS, True),
    250: (UDF.each_batch, ARROW, False),
    251: (UDF.each_batch, ARROW, True),
    202: (UDF.aggregate, PANDAS, False),
    217: (UDF.aggregate, PANDAS, True),
    252: (UDF.aggregate, ARROW, False),
    254: (UDF.aggregate, ARROW, True),
    201: (UDF.map_groups, PANDAS, False),
    216: (UDF.map_groups, PANDAS, True),
    209: (UDF.map_groups, ARROW, False),
    215: (UDF.map_groups, ARROW, True),
    205: (UDF.map_batches, PANDAS, True),
    207: (UDF.map_batches, ARROW, True),
}


def one_or_tuple(values: list[Any]) -> Any:
    return values[0] if len(values) == 1 else tuple(values)


def expect(result: Any, kind: Any) -> None:
    if not isinstance(result, kind):
        raise Failed(f"it returned a value of type {type(result).__name__}: return one of type {kind.__name__}")


def in_zone(t: pa.DataType, zone: str) -> pa.DataType:
    if pa.types.is_timestamp(t) and t.tz:
        return pa.timestamp(t.unit, zone)
    if pa.types.is_struct(t):
        return pa.struct([field.with_type(in_zone(field.type, zone)) for field in t])
    if pa.types.is_map(t):
        return pa.map_(in_zone(t.key_type, zone), in_zone(t.item_type, zone))
    return pa.list_(in_zone(t.value_type, zone)) if pa.types.is_list(t) else t


def or_null(value: Any, t: Any) -> Any:
    """Returns the result of a UDF without Arrow as Spark reads it: a value of another type is null."""
    if value is None:
        return None
    if type(value).__module__ == "numpy":
        raise Mismatch(f"it returned NumPy's {type(value).__name__}: convert it with tolist()")
    if isinstance(t, types.StringType):
        return java_text(value)
    elif isinstance(t, types.BinaryType):
        return value.encode() if isinstance(value, str) else value if isinstance(value, (bytes, bytearray)) else None
    elif isinstance(t, types.BooleanType):
        return value if isinstance(value, bool) else None
    elif isinstance(t, types.IntegralType):
        half = 1 << {"byte": 7, "short": 15, "integer": 31, "long": 63}[t.typeName()]
        return (value + half) % (2 * half) - half if type(value) is int and -(2**63) <= value < 2**63 else None
    elif isinstance(t, types.DecimalType):
        return EXACT.quantize(value, decimal.Decimal(1).scaleb(-t.scale)) if type(value) is decimal.Decimal else None
    elif isinstance(t, types.FractionalType):
        return value if isinstance(value, float) else None
    elif isinstance(t, types.ArrayType):
        return [or_null(v, t.elementType) for v in value] if isinstance(value, (list, tuple, bytes)) else None
    elif isinstance(t, types.MapType):
        if not isinstance(value, dict):
            return None
        return {or_null(k, t.keyType): or_null(v, t.valueType) for k, v in value.items()}
    elif isinstance(t, types.StructType):
        if not isinstance(value, (list, tuple)):
            value = map((value if isinstance(value, dict) else vars(value)).get, t.names)
        return tuple(or_null(v, field.dataType) for v, field in zip(value, t.fields, strict=True))
    return value


def java_text(value: Any) -> str:
    """Returns what Java prints for a result, unless that has an address or depends on the order of a hash table."""
    if value is None or isinstance(value, bool):
        return json.dumps(value)
    if isinstance(value, float):
        if value == 0 or 1e-3 <= abs(value) < 1e7 or not math.isfinite(value):
            return json.dumps(value)
        return np.format_float_scientific(value, trim="0", exp_digits=1).replace("+", "").upper()
    if isinstance(value, (str, int, decimal.Decimal)):
        return str(value)
    if isinstance(value, list):
        return f"[{', '.join(map(java_text, value))}]"
    raise Mismatch(f"it returned the {type(value).__name__} {value!r:.100}: convert it with str()")
