"""Translates the settings of a DAG."""

from __future__ import annotations

import json
from typing import Any

from airflow.sdk.configuration import conf

from . import tasks, timetables
from .findings import Findings, Refused, nanoseconds
from .lookups import Lookups

ALERT = "alert:"
REFUSED = {
    "deadline": "use dagrun_timeout with on_failure_callback",
    "allowed_run_types": "remove it, and check dag_run.run_type in the first task",
}
WITHOUT_EFFECT = {
    "access_control": "Weir's own roles decide who may operate a DAG",
    "sla_miss_callback": "Airflow 3 has no SLAs",
    "disable_bundle_versioning": "a run uses the files with which it started",
    "rerun_with_latest_version": "Weir does not choose the version of a rerun by DAG",
}


def translate(dag: Any, lookups: Lookups, notes: Findings, refusals: Findings) -> dict[str, Any]:
    """Returns a schedule.DAG, which is incomplete if there are refusals."""
    for name, cure in REFUSED.items():
        if getattr(dag, name, None):
            refusals.add(f"{name} is not supported: {cure}")
    for name, reason in WITHOUT_EFFECT.items():
        if getattr(dag, name, None):
            notes.add(f"{name} has no effect: {reason}")
    for name in ("max_active_runs", "max_active_tasks"):
        if getattr(dag, name) < 1:
            refusals.add(f"{name}={getattr(dag, name)} lets nothing run: use 1 or more, and pause the DAG")
    paused = dag.is_paused_upon_creation
    fields = {
        "dag": dag.dag_id,
        "description": dag.description,
        "airflow": True,
        "parameters": {name: _as_text(value) for name, value in _defaults(dag.params).items()} or None,
        "alerts": {"failure": sorted(tag.removeprefix(ALERT) for tag in dag.tags if tag.startswith(ALERT)) or None},
        "callbacks": {"success": bool(dag.on_success_callback), "failure": bool(dag.on_failure_callback)},
        "run_timeout_ns": nanoseconds(dag.dagrun_timeout),
        "max_active_runs": dag.max_active_runs,
        "max_active_tasks": dag.max_active_tasks,
        "max_failed_runs": dag.max_consecutive_failed_dag_runs,
        "fail_fast": dag.fail_fast,
        "start_paused": conf.getboolean("core", "dags_are_paused_at_creation") if paused is None else bool(paused),
        "tasks": tasks.translate(dag, notes, refusals),
    }
    try:
        fields["mapped_groups"] = tasks.mapped_groups(dag) or None
        before = lookups.count
        fields["schedule"] = timetables.translate(dag, notes)
        if lookups.count > before:
            raise Refused("its timetable reads variables or connections: use a cron schedule and skip runs in a task")
    except Refused as refusal:
        refusals.add(str(refusal))
    return fields


def _defaults(params: Any) -> dict[str, Any]:
    return params.dump() if hasattr(params, "dump") else dict(params)


def _as_text(value: Any) -> str:
    return value if isinstance(value, str) else json.dumps(value, default=str)
