"""The one message that Weir adds to those of the SDK."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

from airflow.sdk.execution_time import task_runner


def report(**fields: Any) -> None:
    """Sends fields of the Go type supervisor.report."""
    task_runner.SUPERVISOR_COMMS.send(SimpleNamespace(model_dump=lambda: {"type": "WeirReport", **fields}))


def report_error(error: BaseException) -> None:
    text = f"{type(error).__name__}: {error}"
    report(error=text.encode(errors="replace").decode())
