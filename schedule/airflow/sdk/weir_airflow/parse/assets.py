"""Translates assets and conditions on them."""

from __future__ import annotations

import re
from typing import Any

from .findings import Refused

TABLE = re.compile("(?:weir|delta)://(?:table/)?(.+?)/?")


def _is(value: Any, kind: str) -> bool:
    """Timetables of airflow.timetables hold the serialized counterparts of the SDK's classes."""
    return any(base.__name__ in (kind, "Serialized" + kind) for base in type(value).__mro__)


def reference(value: Any) -> dict[str, str] | None:
    """Returns a schedule.Asset, or None for an alias or a lineage entity."""
    if any(_is(value, kind) for kind in ("Asset", "AssetNameRef", "AssetUriRef")):
        return {"name": getattr(value, "name", ""), "uri": getattr(value, "uri", "")}
    return None


def condition(value: Any) -> dict[str, Any] | None:
    """Returns a schedule.AssetCondition, or None if it names no asset."""
    if _is(value, "AssetAlias"):
        return {"alias": value.name}
    if asset := reference(value):
        if getattr(value, "watchers", None):
            raise Refused(f"the AssetWatcher of {value.name} is not supported: use a deferrable sensor with an outlet")
        table = TABLE.fullmatch(asset["uri"])
        if table and asset["uri"] != "weir://" + table[1]:
            # The scheduler knows one spelling of a table, and tasks report the one of the file.
            return {"any": [{"asset": asset}, {"asset": {"uri": "weir://" + table[1]}}]}
        return {"asset": asset}
    for kind, field in (("AssetAll", "all"), ("AssetAny", "any")):
        if _is(value, kind):
            parts = [part for inner in value.objects if (part := condition(inner))]
            return {field: parts} if len(parts) > 1 else next(iter(parts), None)
    raise Refused(f"the asset condition {type(value).__name__} is not supported: combine assets with & and |")
