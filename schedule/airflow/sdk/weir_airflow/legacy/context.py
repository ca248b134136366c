"""Gives a running task the context names, the xcom_pull and the Variable.set of Airflow 2."""

from __future__ import annotations

import functools
from datetime import timedelta
from graphlib import TopologicalSorter
from typing import Any

from .. import imports

DATES = (
    "execution_date",
    "next_execution_date",
    "prev_execution_date",
    "prev_execution_date_success",
    *(f"{day}_ds{form}" for day in ("next", "prev", "yesterday", "tomorrow") for form in ("", "_nodash")),
)


def install() -> None:
    # A TaskFlow function may have parameters of these names without defaults.
    imports.after("airflow.sdk.definitions.context", lambda module: module.KNOWN_CONTEXT_KEYS.update(DATES))
    imports.after("airflow.sdk.api.datamodels._generated", _adapt_dag_run)
    imports.after("airflow.sdk.execution_time.task_runner", _adapt_context)
    imports.after("airflow.sdk.execution_time.task_runner", _adapt_xcom_pull)
    imports.after("airflow.sdk.execution_time.context", _adapt_variable_set)


def _adapt_variable_set(module: Any) -> None:
    original = module._set_variable

    def set_variable(key: str, value: Any, description: str | None = None, serialize_json: bool = False) -> None:
        original(key, value if serialize_json else str(value), description, serialize_json=serialize_json)

    module._set_variable = set_variable


def _adapt_dag_run(module: Any) -> None:
    module.DagRun.execution_date = property(lambda run: run.logical_date or run.run_after)
    module.DagRun.external_trigger = property(lambda run: run.run_type in ("manual", "operator_triggered"))


def _adapt_context(module: Any) -> None:
    instance = module.RuntimeTaskInstance
    original = instance.get_template_context

    @functools.wraps(original)
    def get_template_context(self: Any) -> Any:
        server = self._ti_context_from_server
        if server and not server.dag_run.logical_date:  # every run of Airflow 2 had one
            run = server.dag_run
            run.logical_date = run.data_interval_start = run.data_interval_end = run.run_after
        context = original(self)
        if server and "execution_date" not in context:
            context.update(_old_names(context))
        return context

    instance.get_template_context = get_template_context
    instance.execution_date = property(lambda ti: ti._ti_context_from_server.dag_run.execution_date)


def _old_names(context: Any) -> dict[str, Any]:
    from airflow.sdk.configuration import conf

    date = context["logical_date"]
    if context["dag_run"].external_trigger:
        following = max(date, context["data_interval_end"])  # a run for a --day covers that day
        previous = date - timedelta(seconds=(following - date).total_seconds())
    else:
        previous, following = _neighbours(context["dag"], date)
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


def _neighbours(dag: Any, date: Any) -> tuple[Any, Any]:
    """Returns the logical dates before and after one, if the schedule is a cron expression or a time delta."""
    from airflow.serialization.encoders import coerce_to_core_timetable

    timetable = getattr(dag.timetable, "timetable", dag.timetable)
    if hasattr(timetable, "expression") or hasattr(timetable, "delta"):
        timetable = coerce_to_core_timetable(timetable)
    if not hasattr(timetable, "_get_prev"):
        return None, None
    return timetable._get_prev(date), timetable._get_next(date)


def _adapt_xcom_pull(module: Any) -> None:
    original = module.RuntimeTaskInstance.xcom_pull

    @functools.wraps(original)
    def xcom_pull(self: Any, task_ids: Any = None, dag_id: str | None = None, *args: Any, **options: Any) -> Any:
        if task_ids is not None or dag_id not in (None, self.dag_id):
            return original(self, task_ids, dag_id, *args, **options)
        default = options.pop("default", None)
        for source in _latest_first(self.task):
            value = original(self, source, dag_id, *args, **options)
            if value is not None:
                return value
        return default

    module.RuntimeTaskInstance.xcom_pull = xcom_pull


def _latest_first(task: Any) -> list[str]:
    """Without task_ids, Airflow 2 pulled the latest value of any task. The order of the graph stands in for time."""
    order = list(TopologicalSorter({t.task_id: sorted(t.upstream_task_ids) for t in task.dag.tasks}).static_order())
    before = {task.task_id, *task.dag.get_task(task.task_id).get_flat_relative_ids(upstream=True)}
    return sorted(reversed(order), key=lambda name: name not in before)
