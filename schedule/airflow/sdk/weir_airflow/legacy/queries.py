"""Asks the supervisor for what tasks of Airflow 2 read from the database. supervisor/airflow2.go answers."""

from __future__ import annotations

from collections.abc import Iterable
from types import SimpleNamespace
from typing import Any

from . import context

MAX_RUNS = 1000  # that one query returns

weir_ids: dict[tuple[str, str], str] = {}  # Weir's names for the runs that were read, by dag_id and run_id


def _ask(kind: str, **fields: Any) -> list[dict[str, Any]]:
    from airflow.sdk.execution_time import task_runner
    from pydantic_core import to_jsonable_python

    body = to_jsonable_python({"type": kind, **fields})
    return task_runner.SUPERVISOR_COMMS.send(SimpleNamespace(model_dump=lambda: body)).value


def listed(value: Any) -> list[Any]:
    """Filters of Airflow 2 take None, one value or several."""
    return [] if value is None else list(value) if _is_several(value) else [value]


def _is_several(value: Any) -> bool:
    return isinstance(value, Iterable) and not isinstance(value, str)


def runs(dag_id: str, **query: Any) -> list[Any]:
    """Returns runs, the newest first. The query has fields of Go's api.InstanceQuery."""
    from airflow.sdk.api.datamodels._generated import DagRun

    found = [DagRun.model_validate(row["run"]) for row in _ask("WeirRuns", dag_id=dag_id, **query)]
    return sorted(found, key=lambda run: run.execution_date, reverse=True)


def instances(run: Any, **query: Any) -> list[Any]:
    """Returns task instances of a run, of the same class as the running one."""
    from airflow.sdk.api.datamodels._generated import PreviousTIResponse
    from airflow.sdk.execution_time.task_runner import RuntimeTaskInstance

    found, own = [], context.running.get(run.dag_id)
    for row in _ask("WeirRuns", dag_id=run.dag_id, run_ids=[run.run_id], **query):
        weir_ids[run.dag_id, run.run_id] = row["id"]
        for instance in row["instances"]:
            key = (run.run_id, instance["task_id"], instance["map_index"])
            if own and own.end_date and key == (own.run_id, own.task_id, own.map_index):
                found.append(own)  # a callback runs before the scheduler hears that its task has ended
                continue
            fields = dict(PreviousTIResponse(dag_id=run.dag_id, run_id=run.run_id, **instance))
            task = run.dag and run.dag.task_dict.get(instance["task_id"])
            ti = RuntimeTaskInstance.model_construct(task=task, max_tries=task and task.retries, **fields)
            ti._ti_context_from_server = SimpleNamespace(dag_run=run, task_reschedule_count=0)
            found.append(ti)
    return found


def pull(dag_id: str, task_ids: Any, map_indexes: Any, default: Any, **query: Any) -> Any:
    """Returns a list for several tasks or indexes and for a mapped task. Missing values are left out of it."""
    tasks = {name: position for position, name in enumerate(listed(task_ids))}
    indexes = {index: position for position, index in enumerate(listed(map_indexes))}
    if task_ids is not None and not tasks:
        return []
    only_index = None if _is_several(map_indexes) else map_indexes
    rows = _ask("WeirXComs", dag_id=dag_id, task_ids=list(tasks), map_index=only_index, **query)
    rows = [row for row in rows if map_indexes is None or row["map_index"] in indexes]
    single = not _is_several(task_ids) and not _is_several(map_indexes)
    if single and not rows:
        return default
    if single and (map_indexes is not None or rows[0]["map_index"] < 0):
        return _value(dag_id, rows[0])
    rows.reverse()  # values of earlier runs come first
    rows.sort(key=lambda row: indexes.get(row["map_index"], row["map_index"]))
    if not single:
        rows.sort(key=lambda row: tasks.get(row["task_id"], row["task_id"]))
    return [_value(dag_id, row) for row in rows]


def _value(dag_id: str, row: dict[str, Any]) -> Any:
    from airflow.sdk.execution_time.xcom import XCom

    if "value" not in row:
        return XCom.get_one(dag_id=dag_id, **row)
    return None if row["value"] is None else XCom.deserialize_value(SimpleNamespace(**row))
