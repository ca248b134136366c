"""Makes Airflow's log readable as plain text."""

from __future__ import annotations

import sys
from typing import Any

import structlog
from airflow.sdk.configuration import conf
from airflow.sdk.execution_time import task_runner
from airflow.sdk.log import configure_logging

# Markers with which Airflow's UI folds lines, and routine lines that it folds away.
FOLDED = (
    "::group::Pre Execute",
    "::group::Post Execute",
    "::endgroup::",
    "DAG bundles loaded",
    "Filling up the DagBag",
    "Worker startup parse complete",
    "Pushing xcom",
    "Stats instance was created",
)


def configure() -> None:
    conf.set("logging", "callsite_parameters", "")
    configure_logging(output=sys.stdout, colored_console_log=False)
    structlog.get_config()["processors"].insert(0, drop_folded)
    task_runner.bind_contextvars = lambda **_: None  # it would repeat the task's ids in each line


def drop_folded(logger: Any, level: str, line: dict[str, Any]) -> dict[str, Any]:
    if level == "info" and isinstance(line.get("event"), str) and line["event"].startswith(FOLDED):
        raise structlog.DropEvent
    return line
