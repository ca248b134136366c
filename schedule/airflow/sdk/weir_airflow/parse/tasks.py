"""Translates the tasks of a DAG, and their mapping."""

from __future__ import annotations

from collections.abc import Iterator, Sized
from datetime import timedelta
from graphlib import TopologicalSorter
from typing import Any

import pendulum
from airflow.sdk import TriggerRule
from airflow.sdk.configuration import conf
from airflow.sdk.definitions import xcom_arg
from airflow.sdk.definitions._internal.abstractoperator import DEFAULT_QUEUE
from airflow.sdk.definitions._internal.types import is_arg_set
from airflow.sdk.definitions.taskgroup import MappedTaskGroup
from airflow.sdk.execution_time import macros

from . import assets, timetables
from .findings import Findings, Refused, nanoseconds

COMMAND = "weir-airflow-task"  # schedule.SDKCommand
GRACE = timedelta(seconds=30)  # the SDK enforces execution_timeout, and then needs time for callbacks
WEIGHT_RULES = ("downstream", "upstream", "absolute")


def translate(dag: Any, notes: Findings, refusals: Findings) -> list[dict[str, Any]]:
    """Returns each schedule.Task that is not refused."""
    priorities, bounds = _priorities(dag), timetables.bounds(dag)
    translated = []
    for task in dag.tasks:
        for text in _notes(task):
            notes.add(text, task.task_id)
        try:
            _check(task)
            fields = {**_task(task), **_retries(task), "priority": priorities.get(task.task_id)}
        except Refused as refusal:
            refusals.add(str(refusal), task.task_id)
            continue
        for name, own, common in zip(("start", "end"), (task.start_date, task.end_date), bounds, strict=True):
            if own and own != common:
                fields[name] = timetables.instant(own)
        translated.append(fields)
    return translated


def _class(task: Any) -> Any:
    return task.operator_class if task.is_mapped else type(task)


def _inherits(task: Any, name: str) -> bool:
    """Is like isinstance for one of Airflow's operators, without importing it."""
    return any(base.__name__ == name and base.__module__.startswith("airflow.") for base in _class(task).__mro__)


def _check(task: Any) -> None:
    if _inherits(task, "HITLOperator"):
        raise Refused("human-in-the-loop operators are not supported: use a sensor, and mark it as succeeded")
    if task.run_as_user:
        raise Refused("run_as_user is not supported: remove it, since the task manager chooses the user")
    if task.depends_on_past and task.wait_for_past_depends_before_skipping:
        raise Refused("wait_for_past_depends_before_skipping is not supported: set max_active_runs=1 instead")
    for name in ("max_active_tis_per_dag", "max_active_tis_per_dagrun"):
        if getattr(task, name) == 0:
            raise Refused(f"{name}=0 lets nothing run: use 1 or more")


def _notes(task: Any) -> Iterator[str]:
    for name in ("queue", "executor", "executor_config", "resources"):
        if (value := getattr(task, name)) and not (name == "queue" and value == DEFAULT_QUEUE):
            yield f"{name} has no effect: tasks run on any task manager, in its Python environment"
    if any((rules := getattr(outlet, "access_control", None)) and rules != type(rules)() for outlet in task.outlets):
        yield "the access_control of an asset has no effect: Weir has no teams"
    if task.weight_rule not in WEIGHT_RULES:
        yield "a custom weight_rule has no effect: priority_weight alone orders the task"


def _task(task: Any) -> dict[str, Any]:
    # Airflow's scheduler marks such a task as succeeded without executing it.
    empty = task.inherits_from_empty_operator and not (
        task.on_execute_callback or task.on_success_callback or task.outlets or task.inlets
    )
    rule = TriggerRule(task.trigger_rule).value
    return {
        "name": task.task_id,
        "operator": task.operator_name,
        "after": sorted(task.upstream_task_ids) or None,
        "when": "" if rule == "all_success" else rule,
        "process": None if empty else {"command": [COMMAND]},
        "timeout_ns": nanoseconds(task.execution_timeout and task.execution_timeout + GRACE),
        "pool": "" if task.pool == "default_pool" else task.pool,
        "pool_slots": 0 if task.pool_slots == 1 else task.pool_slots,
        "max_active": task.max_active_tis_per_dag,
        "max_active_per_run": task.max_active_tis_per_dagrun,
        "depends_on_past": bool(task.depends_on_past),
        "wait_for_downstream": bool(task.wait_for_downstream),
        "setup": task.is_setup,
        "teardown": task.is_teardown,
        "fails_run": task.is_teardown and task.on_failure_fail_dagrun,
        "expand": _expansion(task._get_specified_expand_input()) if task.is_mapped else None,
        "mapped_group": _mapped_group(task.task_group),
        "task_groups": [group.group_id for group in _outwards(task.task_group)][::-1] or None,
        "outlets": [asset for outlet in task.outlets if (asset := assets.reference(outlet))] or None,
        "marker": _marker(task) if _inherits(task, "ExternalTaskMarker") else None,
    }


def _retries(task: Any) -> dict[str, Any]:
    if not task.retries or task.retries < 0:
        return {}
    # To the scheduler, a delay of 0 means its default.
    fields = {"retries": task.retries, "retry_delay_ns": max(1, nanoseconds(task.retry_delay))}
    factor = 2 if task.retry_exponential_backoff is True else task.retry_exponential_backoff
    if factor and factor != 1:
        limit = timedelta(seconds=conf.getint("core", "max_task_retry_delay"))
        fields.update(retry_backoff=factor, retry_max_delay_ns=nanoseconds(min(task.max_retry_delay or limit, limit)))
    return fields


def _priorities(dag: Any) -> dict[str, int]:
    """Returns Airflow's total weights. If no task sets a weight, all are as urgent as the tasks of other DAGs."""
    if all(task.priority_weight == 1 for task in dag.tasks):
        return {}
    bits = {name: 1 << i for i, name in enumerate(dag.task_dict)}  # sets of tasks are integers
    by_weight: dict[int, int] = {}
    for name, task in dag.task_dict.items():
        by_weight[task.priority_weight] = by_weight.get(task.priority_weight, 0) | bits[name]
    totals = {task.task_id: task.priority_weight for task in dag.tasks}
    for rule in ("downstream", "upstream"):
        edges = {task.task_id: getattr(task, rule + "_task_ids") for task in dag.tasks}
        reached = dict(bits)
        for name in TopologicalSorter(edges).static_order():
            for other in edges[name]:
                reached[name] |= reached[other]
            if dag.task_dict[name].weight_rule == rule:
                totals[name] = sum(weight * (reached[name] & have).bit_count() for weight, have in by_weight.items())
    return totals


def _marker(task: Any) -> dict[str, Any]:
    """Renders the marker's templates for the days of over a year. All must give the same target and distance."""
    problem = "an ExternalTaskMarker needs a fixed DAG and task, and a logical_date at a fixed distance from the run's"
    if task.is_mapped:
        raise Refused(problem)
    texts = (task.external_dag_id, task.external_task_id, task.logical_date or "{{ ts }}")
    targets = set()
    try:
        templates = [task.get_template_env().from_string(text) for text in texts]
        for step in range(400):
            at = pendulum.datetime(2024, 1, 1).add(days=step, minutes=7 * step)
            values = {"logical_date": at, "execution_date": at, "ts": at.isoformat(), "macros": macros}
            dag_id, task_id, date = (str(template.render(values)) for template in templates)
            targets.add((dag_id, task_id, nanoseconds(at - pendulum.parse(date))))
    except Exception as error:
        raise Refused(f"{problem} ({error})") from error
    if len(targets) > 1:
        raise Refused(problem)
    return dict(zip(("dag", "task", "earlier_ns"), targets.pop(), strict=True), depth=task.recursion_depth)


def _outwards(group: Any) -> Iterator[Any]:
    """Yields a task group and those around it, without the DAG's root group."""
    while group is not None and group.group_id:
        yield group
        group = group.parent_group


def _mapped_group(group: Any) -> str:
    return next((outer.group_id for outer in _outwards(group) if isinstance(outer, MappedTaskGroup)), "")


def mapped_groups(dag: Any) -> list[dict[str, Any]]:
    """Returns each schedule.MappedGroup that has tasks, after its parent."""
    groups = {group.group_id: group for task in dag.tasks for group in reversed(list(_outwards(task.task_group)))}
    return [
        {"name": name, "parent": _mapped_group(group.parent_group), "expand": _expansion(group._expand_input)}
        for name, group in groups.items()
        if isinstance(group, MappedTaskGroup)
    ]


def _expansion(expand_input: Any) -> dict[str, Any]:
    """Returns the schedule.Length of the arguments of expand or expand_kwargs."""
    if expand_input.EXPAND_INPUT_TYPE == "list-of-dicts":
        return _length(expand_input.value)
    factors = [_length(value) for value in expand_input.value.values()]
    return factors[0] if len(factors) == 1 else {"product": factors}


def _length(value: Any) -> dict[str, Any]:
    if isinstance(value, xcom_arg.PlainXComArg):
        return {"of": value.operator.task_id}
    if isinstance(value, xcom_arg.MapXComArg):
        return _length(value.arg)
    if isinstance(value, xcom_arg.ZipXComArg):
        return {"max" if is_arg_set(value.fillvalue) else "min": [_length(part) for part in value.args]}
    if isinstance(value, xcom_arg.ConcatXComArg):
        return {"sum": [_length(part) for part in value.args]}
    if isinstance(value, Sized):
        return {"fixed": len(value)}
    raise Refused(f"mapping over a {type(value).__name__} is not supported: map over a list or a task's result")
