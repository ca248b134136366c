"""Gives Airflow 3's classes the methods of Airflow 2 that only read. Each class here has the members to add."""

from __future__ import annotations

import functools
import logging
from collections.abc import Callable
from typing import Any

from .. import imports
from . import context, queries
from .queries import listed


def _first(items: Any) -> Any:
    return next(iter(items), None)


def _pendulum(time: Any) -> Any:
    from airflow.sdk.timezone import coerce_datetime

    return coerce_datetime(time)


class TaskInstance:
    dag_run = property(lambda ti: ti._ti_context_from_server.dag_run)
    execution_date = logical_date = property(lambda ti: ti.dag_run.execution_date)
    duration = property(lambda ti: (ti.end_date - ti.start_date).total_seconds() if ti.end_date else None)
    operator = property(lambda ti: ti.task.task_type)
    operator_name = property(lambda ti: ti.task.operator_name)
    task_display_name = property(lambda ti: ti.task.task_display_name)
    pool = property(lambda ti: ti.task.pool)
    pool_slots = property(lambda ti: ti.task.pool_slots)
    prev_attempted_tries = property(lambda ti: ti.try_number)
    next_try_number = property(lambda ti: ti.try_number + 1)
    previous_ti = property(lambda ti: ti.get_previous_ti())
    previous_ti_success = property(lambda ti: ti.get_previous_ti("success"))
    previous_start_date_success = property(lambda ti: ti.get_previous_start_date("success"))
    log = logging.getLogger("airflow.task")
    test_mode = False

    @property
    def key(self: Any) -> Any:
        from airflow.models.taskinstancekey import TaskInstanceKey

        return TaskInstanceKey(self.dag_id, self.task_id, self.run_id, self.try_number, self.map_index)

    def xcom_pull(
        self: Any,
        task_ids: Any = None,
        dag_id: str | None = None,
        key: str | None = "return_value",
        include_prior_dates: bool = False,
        session: Any = None,
        *,
        map_indexes: Any = None,
        default: Any = None,
        run_id: str | None = None,
    ) -> Any:
        from airflow.sdk.definitions._internal.types import is_arg_set

        indexes = map_indexes if is_arg_set(map_indexes) else None
        query = {"run_id": run_id or self.run_id, "key": key, "include_prior_dates": bool(include_prior_dates)}
        return queries.pull(dag_id or self.dag_id, task_ids, indexes, default, **query)

    def xcom_push(self: Any, key: str, value: Any, execution_date: Any = None, session: Any = None) -> None:
        from airflow.sdk.execution_time import task_runner

        task_runner._xcom_push(self, key, value)

    def get_dagrun(self: Any, session: Any = None) -> Any:
        return self.dag_run

    def current_state(self: Any, session: Any = None) -> Any:
        return self.dag_run.get_task_instance(self.task_id, map_index=self.map_index).state

    def is_eligible_to_retry(self: Any) -> bool:
        return bool(self.task.retries and self.try_number <= self.max_tries)

    def get_previous_dagrun(self: Any, state: Any = None, session: Any = None) -> Any:
        dag = self.dag_run.dag
        if state or not (dag and dag.catchup and dag.schedule):
            return self.dag_run.get_previous_dagrun(state)
        return _latest(lambda run: not run.external_trigger, self.dag_id, before=self.execution_date)

    def get_previous_ti(
        self: Any, state: Any = None, logical_date: Any = None, map_index: int = -1, session: Any = None
    ) -> Any:
        """The state is that of the run. logical_date and map_index are arguments of Airflow 3."""
        if logical_date:
            run = _latest(bool, self.dag_id, before=logical_date, states=listed(state))
        else:
            run = self.get_previous_dagrun(state)
        return run and run.get_task_instance(self.task_id, map_index=map_index)

    def get_previous_execution_date(self: Any, state: Any = None, session: Any = None) -> Any:
        previous = self.get_previous_ti(state)
        return previous and _pendulum(previous.execution_date)

    def get_previous_start_date(self: Any, state: Any = None, session: Any = None) -> Any:
        previous = self.get_previous_ti(state)
        return previous and _pendulum(previous.start_date)


def _latest(wanted: Callable[[Any], bool], dag_id: str, **query: Any) -> Any:
    """Returns the newest run that is wanted. That is usually the last one, which spares reading the archive."""
    runs = (run for limit in (1, queries.MAX_RUNS) for run in queries.runs(dag_id, limit=limit, **query))
    return _first(filter(wanted, runs))


class RunFinder:
    @staticmethod
    def find(
        dag_id: Any,
        run_id: Any = None,
        execution_date: Any = None,
        state: Any = None,
        external_trigger: bool | None = None,
        no_backfills: bool = False,
        run_type: Any = None,
        session: Any = None,
        execution_start_date: Any = None,
        execution_end_date: Any = None,
    ) -> list[Any]:
        ids, dates = listed(run_id), listed(execution_date)
        if not dag_id:
            raise ValueError("DagRun.find cannot search all DAGs: give it a dag_id")
        if run_id is not None and not ids or execution_date is not None and not dates:
            return []
        found = [
            run
            for name in listed(dag_id)
            for run in queries.runs(name, run_ids=ids, logical_dates=dates, states=listed(state))
            if external_trigger in (None, run.external_trigger) and run_type in (None, run.run_type)
            if not (no_backfills and run.is_backfill)
            if not execution_start_date or run.execution_date >= execution_start_date
            if not execution_end_date or run.execution_date <= execution_end_date
        ]
        return sorted(found, key=lambda run: run.execution_date)


class DagRun(RunFinder):
    execution_date = property(lambda run: run.logical_date or run.run_after)
    external_trigger = property(lambda run: run.run_type in ("manual", "operator_triggered"))
    is_backfill = property(lambda run: run.run_type == "backfill")
    dag = property(lambda run: context.running[run.dag_id].task.dag if run.dag_id in context.running else None)
    task_instances = property(lambda run: run.get_task_instances())

    def get_dag(self: Any) -> Any:
        return self.dag

    def get_state(self: Any) -> Any:
        return self.state

    def get_task_instances(self: Any, state: Any = None, session: Any = None) -> list[Any]:
        states = listed(state)
        return [ti for ti in queries.instances(self, all_tasks=True) if not states or ti.state in states]

    def get_task_instance(self: Any, task_id: str, session: Any = None, *, map_index: int = -1) -> Any:
        return _first(queries.instances(self, tasks=[task_id], map_index=map_index))

    def get_previous_dagrun(self: Any, state: Any = None, session: Any = None) -> Any:
        """This was a method at first, and later a static method that takes the run."""
        if isinstance(state, type(self)):
            self, state = state, session
        return _latest(bool, self.dag_id, before=self.execution_date, states=listed(state))


class DAG:
    latest_execution_date = property(lambda dag: dag.get_latest_execution_date())
    is_subdag = False
    parent_dag = None

    def following_schedule(self: Any, dttm: Any) -> Any:
        return context.neighbours(self, _pendulum(dttm))[1]

    def previous_schedule(self: Any, dttm: Any) -> Any:
        return context.neighbours(self, _pendulum(dttm))[0]

    def get_dagrun(self: Any, execution_date: Any = None, run_id: str | None = None, session: Any = None) -> Any:
        if not (execution_date or run_id):
            raise TypeError("get_dagrun needs an execution_date or a run_id")
        return _first(DagRun.find(self.dag_id, run_id, execution_date))

    def get_last_dagrun(self: Any, session: Any = None, include_externally_triggered: bool = False) -> Any:
        return _latest(lambda run: include_externally_triggered or not run.external_trigger, self.dag_id)

    def get_latest_execution_date(self: Any, session: Any = None) -> Any:
        run = _latest(bool, self.dag_id)
        return run and run.execution_date

    def get_active_runs(self: Any) -> list[Any]:
        return [run.execution_date for run in DagRun.find(self.dag_id, state="running")]

    def get_is_paused(self: Any, session: Any = None) -> bool:
        from airflow.sdk.execution_time.task_runner import RuntimeTaskInstance

        return RuntimeTaskInstance.get_dag(self.dag_id).is_paused


class Operator:
    @staticmethod
    def xcom_push(context: Any, key: str, value: Any, execution_date: Any = None) -> None:
        context["ti"].xcom_push(key, value)

    @staticmethod
    def xcom_pull(context: Any, *args: Any, **options: Any) -> Any:
        return context["ti"].xcom_pull(*args, **options)


class Connection:
    def get_password(self: Any) -> Any:
        return self.password

    def get_extra(self: Any) -> Any:
        return self.extra


# The keys are the kinds of parse.calls.
ADDED = {"ti": TaskInstance, "dag_run": DagRun, "dag": DAG, "task": Operator, "connection": Connection}


def install() -> None:
    for module, name, members in (
        ("sdk.execution_time.task_runner", "RuntimeTaskInstance", TaskInstance),
        ("sdk.api.datamodels._generated", "DagRun", DagRun),
        ("models.dagrun", "DagRun", RunFinder),
        ("sdk.definitions.dag", "DAG", DAG),
        ("sdk.bases.operator", "BaseOperator", Operator),
        ("sdk.definitions.connection", "Connection", Connection),
    ):
        imports.after("airflow." + module, functools.partial(_extend, name, members))
    imports.after("airflow.sdk.api.datamodels._generated", _print_values)


def _extend(name: str, members: type, module: Any) -> None:
    for owner in members.__mro__:
        for attribute, value in vars(owner).items():
            if not attribute.startswith("_"):
                setattr(getattr(module, name), attribute, value)


def _print_values(module: Any) -> None:
    """{{ dag_run.run_type }} was "manual", and not "DagRunType.MANUAL"."""
    for enum in (module.DagRunState, module.DagRunType, module.TaskInstanceState):
        enum.__str__ = lambda member: member.value
