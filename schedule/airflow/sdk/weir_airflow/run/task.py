"""Adds to the SDK's task runner what Airflow's scheduler does with the parsed task."""

from __future__ import annotations

import json
import os
import signal
from typing import Any
from urllib.parse import quote

from airflow.sdk.execution_time import task_runner

from ..legacy import queries
from . import trigger
from .report import report, report_error


def extend_runner(parameters: dict[str, str]) -> None:
    sdk_parse, sdk_run = task_runner.parse, task_runner.run

    def parse(details: Any, log: Any) -> Any:
        try:
            own = os.getcwd()
            os.chdir(os.environ["WEIR_DAG_FOLDER"])  # as when the file was submitted
            ti = sdk_parse(details, log)
            os.chdir(own)
            report(parsed=True)
            dag_run = details.ti_context.dag_run
            dag_run.conf = {**dag_run.conf, **{name: typed(ti.task, name, text) for name, text in parameters.items()}}
            if dag_run.conf:
                ti.get_template_context()  # validates the params
        except SystemExit:
            report(
                error=f"{details.dag_rel_path} did not load or did not define this task on the task manager: "
                "see the task's log, and compare packages and variables with the machine that submitted the DAG"
            )
            raise
        except Exception as error:
            report_error(error)
            raise
        return ti

    def run(ti: Any, context: Any, log: Any) -> Any:
        signal.signal(signal.SIGHUP, lambda *_: stop(ti))
        trigger.prepare(ti)
        state, message, error = sdk_run(ti, context, log)
        if error is not None:
            report_error(error)
        elif state == "deferred" and ti.task.execution_timeout:
            report(deadline=ti.start_date + ti.task.execution_timeout)
        elif ti.map_index >= 0 and ti.task.inherits_from_skipmixin:
            report(skip=skipped_by(ti))
        return state, message, error

    task_runner.parse, task_runner.run = parse, run
    task_runner.RuntimeTaskInstance.log_url = property(log_url)


def typed(task: Any, name: str, text: str) -> Any:
    """A parameter from the command line is a string, unless params declares another type for it."""
    for params in (task.params, task.dag.params):
        if name not in params:
            continue
        param = params.get_param(name)
        declared = param.schema.get("type")
        is_text = "string" in declared if declared else not isinstance(param.value, (int, float, list, tuple, dict))
        try:
            return text if is_text else json.loads(text)
        except ValueError:
            raise ValueError(f"the parameter {name} is not a string: want JSON, not {text!r}") from None
    return text


def stop(ti: Any) -> None:
    """The task was cancelled. The SDK's handler of SIGTERM would let it continue after on_kill."""
    try:
        ti.task.on_kill()
    finally:
        os._exit(1)


def skipped_by(ti: Any) -> list[str]:
    """An instance of a mapped branch leaves its decision only in an XCom."""
    decision = ti.xcom_pull(task_ids=ti.task_id, key="skipmixin_key", map_indexes=ti.map_index) or {}
    downstream = set(ti.task.downstream_task_ids)
    if "followed" in decision:
        return sorted(downstream.difference(decision["followed"]))
    return sorted(downstream.intersection(decision.get("skipped", ())))


def log_url(ti: Any) -> str:
    """The task's page in the web console."""
    base = os.environ.get("AIRFLOW__API__BASE_URL") or "http://127.0.0.1:8081"
    run = queries.weir_ids.get((ti.dag_id, ti.run_id), os.environ["WEIR_RUN"])
    dag, run, task = (quote(name, safe="") for name in (ti.dag_id, run, ti.task_id))
    return f"{base.rstrip('/')}/#dags/{dag}/{run}?task={task}"
