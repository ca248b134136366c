"""What the translation of a DAG has to tell the user, and helpers for its JSON."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import timedelta


class Refused(Exception):
    """Weir would not keep the meaning of something. The text names it, and what to do."""


class Findings:
    """Messages about one DAG. One that applies to many tasks is reported once."""

    def __init__(self) -> None:
        self._tasks: dict[str, list[str]] = {}

    def add(self, text: str, *tasks: str) -> None:
        self._tasks.setdefault(text, []).extend(tasks)

    def lines(self) -> list[tuple[str, str]]:
        """Returns each message after the first task to which it applies, or after ""."""
        return [(ids[0], f"task {some(ids)}: {text}") if ids else ("", text) for text, ids in self._tasks.items()]


def some(names: Iterable[str]) -> str:
    listed = list(names)
    return ", ".join(listed[:3]) + (f" and {len(listed) - 3} more" if len(listed) > 3 else "")


def nanoseconds(duration: timedelta | None) -> int:
    return round(duration.total_seconds() * 1_000_000) * 1000 if duration else 0
