"""Gives a running task the context names and the Variable.set of Airflow 2."""

from __future__ import annotations

import functools
import socket
from datetime import timedelta
from typing import Any

from .. import imports

DATES = (
    "execution_date",
    "next_execution_date",
    "prev_execution_date",
    "prev_execution_date_success",
    *(f"{day}_ds{form}" for day in ("next", "prev", "yesterday", "tomorrow") for form in ("", "_nodash")),
)
PARAMETERS = (*DATES, "triggering_dataset_events")
NAMES = (*PARAMETERS, "conf", "test_mode")

running: dict[str, Any] = {}  # the task instance of this process, by its dag_id


def install() -> None:
    # A TaskFlow function may have parameters of these names without defaults.
    imports.after("airflow.sdk.definitions.context", lambda module: module.KNOWN_CONTEXT_KEYS.update(PARAMETERS))
    imports.after("airflow.sdk.execution_time.task_runner", _adapt_context)
    imports.after("airflow.sdk.execution_time.context", _adapt_variable_set)


def _adapt_variable_set(module: Any) -> None:
    original = module._set_variable

    def set_variable(key: str, value: Any, description: str | None = None, serialize_json: bool = False) -> None:
        original(key, value if serialize_json else str(value), description, serialize_json=serialize_json)

    module._set_variable = set_variable


def _adapt_context(module: Any) -> None:
    instance = module.RuntimeTaskInstance
    original = instance.get_template_context

    @functools.wraps(original)
    def get_template_context(self: Any) -> Any:
        running.setdefault(self.dag_id, self)
        self.hostname = self.hostname or socket.gethostname()
        server = self._ti_context_from_server
        if server and not server.dag_run.logical_date:  # every run of Airflow 2 had one
            run = server.dag_run
            run.logical_date = run.data_interval_start = run.data_interval_end = run.run_after
        context = original(self)
        if server and "execution_date" not in context:
            context.update(_old_names(context))
        return context

    instance.get_template_context = get_template_context


def _old_names(context: Any) -> dict[str, Any]:
    from airflow.sdk.configuration import conf

    date = context["logical_date"]
    if context["dag_run"].external_trigger:
        following = max(date, context["data_interval_end"])  # a run for a --day covers that day
        previous = date - timedelta(seconds=(following - date).total_seconds())
    else:
        previous, following = neighbours(context["dag"], date)
    names = {
        "execution_date": date,
        "prev_execution_date": previous,
        "next_execution_date": following,
        "prev_execution_date_success": context["prev_data_interval_start_success"],
        "triggering_dataset_events": context["triggering_asset_events"],
        "conf": conf,
        "test_mode": False,
    }
    day = timedelta(days=1)
    for name, at in (("prev", previous), ("next", following), ("yesterday", date - day), ("tomorrow", date + day)):
        names[name + "_ds"] = at and at.strftime("%Y-%m-%d")
        names[name + "_ds_nodash"] = at and at.strftime("%Y%m%d")
    return names


def neighbours(dag: Any, date: Any) -> tuple[Any, Any]:
    """Returns the logical dates before and after one, if the schedule is a cron expression or a time delta."""
    from airflow.serialization.encoders import coerce_to_core_timetable

    timetable = getattr(dag.timetable, "timetable", dag.timetable)
    if hasattr(timetable, "expression") or hasattr(timetable, "delta"):
        timetable = coerce_to_core_timetable(timetable)
    if not hasattr(timetable, "_get_prev"):
        return None, None
    return timetable._get_prev(date), timetable._get_next(date)
