"""Calls the callbacks that Airflow's DAG processor would call."""

from __future__ import annotations

import sys
from typing import Any

from airflow.sdk import TaskInstanceState
from airflow.sdk.exceptions import AirflowException
from airflow.sdk.execution_time import task_runner

from .report import report_error


def parse(details: Any, log: Any) -> Any:
    """Loads the task, even if invalid params were what made it fail."""
    validate = task_runner.process_params
    task_runner.process_params = lambda *args, **_: validate(*args, suppress_exception=True)
    return task_runner.parse(details, log)


def of_dag(details: Any, outcome: str, reason: str, log: Any) -> None:
    """Calls all callbacks for the success or the failure of a run, also after one has failed."""
    ti = parse(details, log)
    states = ti.get_task_states(ti.dag_id, ti.map_index, [ti.task_id], run_ids=[ti.run_id]).get(ti.run_id, {})
    ti.state = next((TaskInstanceState(state) for state in states.values() if state), None)
    context = {**ti.get_template_context(), "reason": reason}
    callbacks = getattr(ti.task.dag, f"on_{outcome}_callback") or []
    failed = False
    for callback in callbacks if isinstance(callbacks, list) else [callbacks]:
        try:
            callback(context)
        except Exception as error:
            log.exception("The DAG callback failed")
            report_error(error)
            failed = True
    sys.exit(int(failed))


def of_crashed_task(details: Any, reason: str, log: Any) -> None:
    """Calls the callbacks and sends the email of a task whose process died before it could."""
    ti = parse(details, log)
    ti.state = TaskInstanceState.UP_FOR_RETRY if details.ti_context.should_retry else TaskInstanceState.FAILED
    context = ti.get_template_context()
    context["exception"] = AirflowException(reason)
    task_runner.finalize(ti, ti.state, context, log, context["exception"])
