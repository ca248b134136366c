"""Converts XComs to JSON and back. A value that JSON lacks becomes an object whose only key names its type."""
from __future__ import annotations

import datetime as dt
import decimal
import importlib
import uuid
from collections.abc import Callable
from typing import Any
from zoneinfo import ZoneInfo

PREFIX = "airflow."


def encode(value: Any, typed: bool = True) -> Any:
    """Returns what json.dumps takes. Without `typed`, a tuple is only a list and a date is only a string."""

    def tagged(kind: str, content: Any) -> Any:
        return {PREFIX + kind: content} if typed else content

    if value is None or isinstance(value, (str, int, float)):
        return value
    if isinstance(value, dict):
        return {key: encode(item, typed) for key, item in value.items()}
    if isinstance(value, list):
        return [encode(item, typed) for item in value]
    for kind in (tuple, set, frozenset):
        if isinstance(value, kind):
            return tagged(kind.__name__, encode(as_list(value), typed))
    if isinstance(value, dt.datetime):
        zone = getattr(value.tzinfo, "key", None)
        text = f"{value.isoformat()} {zone}" if zone and typed else value.isoformat()
        return tagged("pendulum" if hasattr(value, "in_timezone") else "datetime", text)
    if isinstance(value, dt.date):
        return tagged("date", value.isoformat())
    if isinstance(value, dt.timedelta):
        return tagged("timedelta", value.total_seconds())
    if isinstance(value, decimal.Decimal):
        return tagged("decimal", str(value))
    if isinstance(value, uuid.UUID):
        return tagged("uuid", str(value))
    if hasattr(value, "tolist"):  # NumPy's arrays and scalars
        return encode(value.tolist(), typed)
    raise TypeError(f"{type(value).__name__} has no form there")


def as_list(items: Any) -> list[Any]:
    """Sorts a set, so that every try stores the same list."""
    if not isinstance(items, (set, frozenset)):
        return list(items)
    try:
        return sorted(items)
    except TypeError:
        return sorted(items, key=repr)


def parse_datetime(text: str) -> dt.datetime:
    stamp, _, zone = text.partition(" ")
    value = dt.datetime.fromisoformat(stamp)
    return value.astimezone(ZoneInfo(zone)) if zone else value


DECODERS: dict[str, Callable[[Any], Any]] = {
    PREFIX + "tuple": tuple,
    PREFIX + "set": set,
    PREFIX + "frozenset": frozenset,
    PREFIX + "datetime": parse_datetime,
    PREFIX + "pendulum": lambda text: importlib.import_module("pendulum").instance(parse_datetime(text)),
    PREFIX + "date": dt.date.fromisoformat,
    PREFIX + "timedelta": lambda seconds: dt.timedelta(seconds=seconds),
    PREFIX + "decimal": decimal.Decimal,
    PREFIX + "uuid": uuid.UUID,
}


def decode_object(fields: dict[str, Any]) -> Any:
    """The object_hook of json.load that reverses encode."""
    if len(fields) == 1:
        ((key, content),) = fields.items()
        if key in DECODERS:
            return DECODERS[key](content)
    return fields
