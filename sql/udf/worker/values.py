"""Converts between Arrow arrays and what functions take and return. No conversion loses a value silently."""

from __future__ import annotations

import datetime
import decimal
import sys
import types
import typing
from collections.abc import Callable, Mapping
from typing import Any

import pyarrow as pa
from pyarrow import types as kinds

from .errors import Failed, Mismatch

Form = Callable[[pa.Array], Any]
EXACT = decimal.Context(prec=100, rounding=decimal.ROUND_HALF_UP)


def loaded(module: str, name: str) -> Any:
    """Returns a class for isinstance. It matches nothing unless the user's code has imported its module."""
    return getattr(sys.modules.get(module), name, ())


def form_of(hint: Any) -> Form | None:
    """Returns how a parameter with an annotation gets a column, or None if it takes one value."""
    origin = typing.get_origin(hint) or hint
    if origin in (typing.Union, getattr(types, "UnionType", typing.Union)):
        return next(filter(None, map(form_of, typing.get_args(hint))), None)
    if hasattr(origin, "__value__"):  # an alias, as numpy.typing.NDArray may be
        return form_of(origin.__value__)
    forms: list[tuple[Any, Form]] = [
        (loaded("numpy.ma", "MaskedArray"), to_masked),
        (loaded("numpy", "ndarray"), to_numpy),
        (loaded("pandas", "Series"), to_series),
        (pa.Array, lambda column: column),
        (pa.ChunkedArray, lambda column: pa.chunked_array([column])),
    ]
    return next((form for base, form in forms if isinstance(origin, type) and issubclass(origin, base)), None)


def has_map(t: pa.DataType) -> bool:
    return kinds.is_map(t) or any(has_map(t.field(i).type) for i in range(t.num_fields))


def to_list(column: pa.Array) -> list[Any]:
    return column.to_pylist(maps_as_pydicts="strict") if has_map(column.type) else column.to_pylist()


def to_numpy(column: pa.Array) -> Any:
    """Returns a column without nulls. Nested values are Python's own, which can hold nulls."""
    if kinds.is_nested(column.type):
        return sys.modules["numpy"].fromiter(to_list(column), dtype=object, count=len(column))
    return column.to_numpy(zero_copy_only=False, writable=True)


def to_masked(column: pa.Array) -> Any:
    present = to_numpy(column.drop_null())
    out = sys.modules["numpy.ma"].masked_all(len(column), present.dtype)
    out.data[:] = sys.modules["numpy"].zeros(1, present.dtype)
    out[to_numpy(column.is_valid())] = present
    return out


def to_series(column: pa.Array) -> Any:
    pandas = sys.modules["pandas"]
    return pandas.Series(pandas.arrays.ArrowExtensionArray(column))


def from_column(result: Any, t: pa.DataType, rows: int) -> pa.Array:
    """Returns the result of a vectorized function as an array of its declared type."""
    ndarray, series = loaded("numpy", "ndarray"), loaded("pandas", "Series")
    if not isinstance(result, (list, pa.Array, pa.ChunkedArray, ndarray, series)) or getattr(result, "ndim", 1) == 0:
        raise Failed(f"it returned one {type(result).__name__} for {rows} rows: return an array, a Series or a list")
    if len(result) != rows:
        raise Failed(f"it returned {len(result)} values for {rows} rows: return one for each row")
    if isinstance(result, list):
        return from_list(result, t)
    if isinstance(result, series):
        if result.dtype == object:
            return from_list(result.where(result.notna(), None).tolist(), t)
        result = pa.array(result, from_pandas=True)
    elif isinstance(result, ndarray):
        if result.ndim > 1 and not kinds.is_list(t):
            raise Failed(f"it returned an array of the shape {result.shape}: pick one column, as in result[:, 0]")
        if result.ndim > 1 or result.dtype.kind not in "biufM":
            return from_list(result.tolist(), t)
        result = pa.array(result)
    return from_arrow(result.combine_chunks() if isinstance(result, pa.ChunkedArray) else result, t)


# For each kind of declared type: the Python types of its values, and the kinds of arrays that convert to it.
PRIMITIVES: list[tuple[Callable[[Any], bool], tuple[type, ...], tuple[Callable[[Any], bool], ...]]] = [
    (kinds.is_boolean, (bool,), ()),
    (kinds.is_integer, (int,), (kinds.is_integer,)),
    (kinds.is_floating, (float, int, decimal.Decimal), (kinds.is_floating, kinds.is_integer, kinds.is_decimal)),
    (kinds.is_decimal, (decimal.Decimal, int), (kinds.is_decimal, kinds.is_integer)),
    (kinds.is_string, (str,), (kinds.is_large_string, kinds.is_string_view)),
    (kinds.is_binary, (bytes, bytearray), (kinds.is_large_binary, kinds.is_binary_view, kinds.is_fixed_size_binary)),
    (kinds.is_date, (datetime.date,), (kinds.is_date,)),
    (kinds.is_timestamp, (datetime.datetime,), (kinds.is_timestamp,)),
]


def from_arrow(array: pa.Array, t: pa.DataType) -> pa.Array:
    if kinds.is_dictionary(array.type):
        array = array.dictionary_decode()
    if array.type == t:
        return array
    if kinds.is_null(array.type):
        return pa.nulls(len(array), t)
    if kinds.is_nested(t) and kinds.is_nested(array.type):
        return from_list(to_list(array), t)
    if not any(is_kind(array.type) for declared, _, sources in PRIMITIVES if declared(t) for is_kind in sources):
        raise Failed(f"it returned an array of {array.type}: convert it, or declare another type")
    if kinds.is_decimal(t) or kinds.is_decimal(array.type):
        return from_list(to_list(array), t)
    rounds = kinds.is_floating(t) or kinds.is_timestamp(t) and array.type.unit == "ns"
    try:
        return array.cast(t, safe=not rounds)
    except pa.ArrowInvalid as error:
        raise Mismatch(f"a value does not fit: {error}") from None


def from_list(results: list[Any], t: pa.DataType) -> pa.Array:
    convert = converter(t)
    try:
        return pa.array([convert(value) for value in results], t)
    except (pa.ArrowException, ArithmeticError, UnicodeError) as error:
        raise Mismatch(f"a value does not fit: {error}") from None


def converter(t: pa.DataType) -> Callable[[Any], Any]:
    """Returns what checks a value of a type, because pyarrow would make 1 of 1.5 and a date of 7."""
    accepted, finish = shape_of(t)

    def convert(value: Any) -> Any:
        if value is None:
            return None
        if type(value) not in accepted:
            value = plain(value)
            if value is None:
                return None
            subtype = type(value) is bool or isinstance(value, datetime.datetime) and kinds.is_date(t)
            if not isinstance(value, accepted) or subtype and type(value) not in accepted:
                raise Mismatch(f"it returned the {type(value).__name__} {value!r:.100}")
        return finish(value) if finish else value

    return convert


def plain(value: Any) -> Any:
    """Returns a value of NumPy, pandas or pyarrow as one of Python."""
    if isinstance(value, pa.Scalar):
        return value.as_py()
    if isinstance(value, pa.Array):
        return to_list(value)
    if isinstance(value, loaded("numpy", "datetime64")) and value.dtype.name.endswith("[ns]"):
        value = value.astype("datetime64[us]")
    if isinstance(value, (loaded("numpy", "generic"), loaded("numpy", "ndarray"))):
        return value.tolist()
    return None if type(value).__name__ in ("NAType", "NaTType") else value


def shape_of(t: pa.DataType) -> tuple[tuple[type, ...], Callable[[Any], Any] | None]:
    """Returns the Python types of the values of a type, and what else such a value needs."""
    if kinds.is_map(t):
        key, item = converter(t.key_type), converter(t.item_type)
        return (dict, Mapping), lambda value: [(key(k), item(v)) for k, v in value.items()]
    if kinds.is_list(t):
        element = converter(t.value_type)
        return (list, tuple), lambda value: [element(v) for v in value]
    if kinds.is_struct(t):
        fields = {field.name: converter(field.type) for field in t}
        return (dict, Mapping, tuple), lambda value: members(value, fields)
    accepted = next(python for declared, python, _ in PRIMITIVES if declared(t))
    if kinds.is_decimal(t):
        unit = decimal.Decimal(1).scaleb(-t.scale)
        return accepted, lambda value: EXACT.quantize(decimal.Decimal(value), unit)
    return accepted, float if kinds.is_floating(t) else None


def members(value: Any, fields: dict[str, Callable[[Any], Any]]) -> dict[str, Any]:
    if isinstance(value, tuple):
        if len(value) != len(fields):
            raise Mismatch(f"it returned a tuple of {len(value)} values for {len(fields)} fields")
        value = dict(zip(getattr(value, "_fields", fields), value, strict=True))
    for name in value:
        if name not in fields:
            raise Mismatch(f"it returned the unknown field {name!r}")
    return {name: convert(value.get(name)) for name, convert in fields.items()}
