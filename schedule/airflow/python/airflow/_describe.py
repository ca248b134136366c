"""Prints the DAGs of a file as Weir keeps them: the JSON of Go's schedule.DAG."""
from __future__ import annotations

import contextlib
import json
import os
import re
import sys
from collections.abc import Iterable
from datetime import datetime, timedelta, timezone, tzinfo
from typing import Any, Optional

from . import _load, _xcom
from ._context import ONLY_OLDER, SECRET, Connection, as_text, context
from ._dag import DAG, Asset, BaseOperator, Mapped, Param, Timetable, XComArg, made
from ._load import faults
from ._modules import local_modules
from ._operators import EmptyOperator, ShortCircuitOperator
from ._sensors import ExternalTaskSensor
from ._templates import find

PRESETS = ("@hourly", "@daily", "@midnight", "@weekly", "@monthly", "@quarterly", "@yearly", "@annually")


def main(path: str, python: str) -> int:
    try:
        with contextlib.redirect_stdout(sys.stderr):
            _load.load(path)
            file = os.path.basename(path)
            if not any(dag.tasks for dag in made):
                faults.append("%s: there is no DAG with tasks in it" % file)
            found = [describe(dag, file, python) for dag in made if dag.tasks]
            if faults:
                raise _load.Refused
            warnings = failing_calls(os.path.join(_load.folder, file))
    except _load.Refused:
        print("\n".join(faults))
        return 3
    print(json.dumps({"dags": found, "warnings": warnings}, indent=1))
    return 0


def failing_calls(path: str) -> list[str]:
    """Warns of what the tasks use and the stand-in lacks."""
    from weir_airflow.parse import calls  # task managers do not get this package

    dags = [dag for dag in made if dag.tasks]
    now = datetime.now(timezone.utc).isoformat(timespec="seconds")
    os.environ.update(WEIR_RUN_START=now, WEIR_RUN_END=now, WEIR_PARAMETERS="")
    values = context(next(iter(dags[0].tasks.values())))
    install = "install Airflow 3.2 or 3.3, because the stand-in lacks it"
    other_runs = "will fail when it needs another run: " + install
    runtime = calls.Runtime(
        dags=dags,
        objects={"connection": Connection(), **{name: values[name] for name in ("ti", "dag_run", "macros")}},
        context={*values, *(name for dag in dags for name in dag.macros)},
        cure=lambda kind, name: "use --airflow 2" if kind == "context" and name in ONLY_OLDER else install,
        limits={
            "Variable.set": "will fail when the task runs: " + install,
            "ti.xcom_pull(include_prior_dates=)": other_runs,
            "ti.xcom_pull(run_id=)": other_runs,
            "ti.xcom_pull(dag_id=)": other_runs,
            "dag.tasks": "is a dictionary in the stand-in: use dag.task_dict.values()",
        },
    )
    return list(calls.check(os.environ.get("WEIR_DAG_FOLDER") or _load.folder, path, runtime))


def describe(dag: DAG, file: str, python: str) -> dict[str, Any]:
    def fault(text: str) -> None:
        faults.append("%s: DAG %s: %s" % (file, dag.dag_id, text))

    files = sources(dag, file)
    command = [python, "-u", "-m", "airflow", *(["--airflow", "2"] if _load.older else []), "run", file, dag.dag_id]
    env = secrets(dag, files.values())
    params = {name: p.value if isinstance(p, Param) else p for name, p in dag.params.items()}
    return clean({
        "dag": dag.dag_id,
        "description": dag.description,
        "parameters": {name: as_text(value) for name, value in params.items()},
        "schedule": {**schedule(dag, fault), "timetable": "interval" if dag.has_intervals else "trigger"},
        "airflow": True,
        "max_active_runs": dag.max_active_runs,
        "max_failed_runs": dag.max_failed_runs,
        "tasks": [describe_task(task, command, env, fault) for task in dag.tasks.values()],
        "alerts": clean({"failure": [tag[len("alert:"):] for tag in dag.tags if tag.startswith("alert:")] or None}),
        "files": files,
    })


def clean(fields: dict[str, Any]) -> dict[str, Any]:
    return {k: v for k, v in fields.items() if v or v == []}


def schedule(dag: DAG, fault: Any) -> dict[str, Any]:
    rule, zone = dag.schedule, dag.start_date.tzinfo if dag.start_date else None
    if isinstance(rule, Timetable):
        rule, zone = rule.rule, rule.timezone or zone
    name = zone if isinstance(zone, str) else zone_name(zone, fault)
    if rule is None:
        return {}
    start, end = bounds(dag)
    fields = {"zone": name, "start": date(start), "end": date(end), "catchup": dag.catchup}
    if isinstance(rule, timedelta):
        if rule.microseconds:
            fault("schedule=%r is not a whole number of seconds" % rule)
        minutes, left = divmod(round(rule.total_seconds()), 60)
        fields["when"] = "every " + ("%dh" % (minutes // 60) if not left and not minutes % 60 else "%dm" % minutes if not left else "%ds" % rule.total_seconds())
    elif isinstance(rule, str) and (rule in PRESETS or not rule.startswith("@")):
        fields["when"] = rule
    elif isinstance(rule, Asset) or isinstance(rule, (list, tuple)) and rule and all(isinstance(a, Asset) for a in rule):
        return {"after": after([rule] if isinstance(rule, Asset) else list(rule), fault)}
    elif rule in ("@once", "@continuous"):
        fault("Weir does not know schedule=%r: set schedule=None, and begin runs with weir dag run" % rule)
    else:
        fault("Weir does not know schedule=%r: it has cron, presets such as @daily, timedelta and assets" % (rule,))
    return clean(fields)


def bounds(dag: DAG) -> tuple[Optional[datetime], Optional[datetime]]:
    """The first and the last logical date. Tasks provide them where the DAG does not."""
    starts = {name: aware(task.start_date) for name, task in dag.tasks.items() if task.start_date}
    ends = {name: aware(task.end_date) for name, task in dag.tasks.items() if task.end_date}
    start = aware(dag.start_date) if dag.start_date else min(starts.values(), default=None)
    end = aware(dag.end_date) if dag.end_date else max(ends.values()) if len(ends) == len(dag.tasks) else None
    return start, end


def own_dates(task: BaseOperator) -> dict[str, str]:
    """The dates of a task that keep it out of some runs of its DAG."""
    assert task.dag is not None
    start, end = bounds(task.dag) if task.dag.schedule is not None else (None, None)
    dates = {}
    if task.start_date and aware(task.start_date) > (start or datetime.now(timezone.utc)):
        dates["start"] = date(task.start_date)
    if task.end_date and (not end or aware(task.end_date) < end):
        dates["end"] = date(task.end_date)
    return dates


def aware(at: datetime) -> datetime:
    return at.replace(tzinfo=at.tzinfo or timezone.utc)


def after(assets: list[Asset], fault: Any) -> dict[str, str]:
    """What begins a run in place of assets: the DAG of this file that makes them, or a table of the lake."""
    wait: dict[str, str] = {}
    for asset in assets:
        makers = {dag.dag_id for dag in made for task in dag.tasks.values() if asset in task.outlets}
        table = re.fullmatch("(?:weir|delta)://(?:table/)?(.+)", asset.uri)
        kind, name = ("dag", makers.pop()) if len(makers) == 1 else ("table", table.group(1)) if table else ("", "")
        if not name:
            fault("no DAG of this file alone makes %s: a table of the lake is Asset('weir://gold/orders')" % asset.uri)
        elif wait.setdefault(kind, name) != name:
            fault("Weir waits for one %s, not for %s and %s" % (kind, wait[kind], name))
    return wait


def date(at: Optional[datetime]) -> str:
    return aware(at).isoformat() if at else ""


def zone_name(zone: Optional[tzinfo], fault: Any) -> str:
    name = str(getattr(zone, "key", None) or getattr(zone, "name", None) or zone or "")
    if name.startswith(("+", "-")) or name.startswith("UTC") and name != "UTC":
        fault("the zone %s has no name: want one such as Europe/Berlin" % name)
    return "" if name == "UTC" else name


def describe_task(task: BaseOperator, command: list[str], env: dict[str, str], fault: Any) -> dict[str, Any]:
    fields: dict[str, Any] = {"name": task.task_id, "after": list(task.upstream), **own_dates(task)}
    if task.trigger_rule != "all_success":
        fields["when"] = task.trigger_rule.value
    timeout = task.execution_timeout.total_seconds() if task.execution_timeout else 0
    if isinstance(task, ExternalTaskSensor):
        timeout = min(timeout or task.timeout, task.timeout)
    if isinstance(task, ExternalTaskSensor):
        fields["wait"] = clean({"dag": task.external_dag_id, "tasks": task.external_task_ids, "earlier_ns": nanoseconds(task.earlier)})
    elif type(task) is not EmptyOperator or any(task.callbacks.values()) or may_be_cut(task):
        fields["process"] = clean({"command": [*command, task.task_id], "env": env})
    if isinstance(task, Mapped):
        fields["map"] = task.items.operator.task_id if isinstance(task.items, XComArg) else [item for item in task.items]
        try:
            fields["map"] = _xcom.encode(fields["map"])
            json.dumps(fields["map"])
        except TypeError as e:
            fault("%s: expand needs values that JSON has: %s" % (task.task_id, e))
            fields["map"] = []
    if task.backoff and task.backoff not in (True, 2):
        fault("%s: a delay doubles, or stays with retry_exponential_backoff=False; not %r" % (task.task_id, task.backoff))
    fields.update({
        "retries": task.retries,
        "retry_delay_ns": nanoseconds(task.retry_delay) if task.retries else 0,
        "retry_max_delay_ns": nanoseconds(task.max_retry_delay or 24 * 3600) if task.retries and task.backoff else 0,
        "timeout_ns": nanoseconds(timeout),
        "pool": task.pool if task.pool != "default_pool" else "",
        "priority": weight(task),
        "depends_on_past": task.depends_on_past,
    })
    return {"name": task.task_id, **clean({k: v for k, v in fields.items() if v != [] or k == "map"})}


def nanoseconds(duration: float) -> int:
    return round(duration * 1e9)


def weight(task: BaseOperator) -> int:
    """What Airflow orders waiting tasks by: a task's own weight and that of all behind it. Where nobody gave one, all
    tasks are as urgent as those of other DAGs, however many are behind them."""
    assert task.dag is not None
    if all(t.priority_weight == 1 for t in task.dag.tasks.values()):
        return 0
    if task.weight_rule == "absolute":
        return task.priority_weight
    if task.weight_rule == "upstream":
        return task.priority_weight + sum(t.priority_weight for t in task.dag.tasks.values() if task.task_id in t.behind_it())
    return task.priority_weight + sum(t.priority_weight for t in task.behind_it().values())


def may_be_cut(task: BaseOperator) -> bool:
    """Whether a short circuit far before the task may skip it against its own rule."""
    assert task.dag is not None
    return task.trigger_rule != "all_success" and any(
        isinstance(t, ShortCircuitOperator) and t.skips_all and task.task_id in t.behind_it() for t in task.dag.tasks.values())


def sources(dag: DAG, file: str) -> dict[str, str]:
    """The file itself, the modules beside it that it imports, and the templates that its tasks name."""
    paths = set(local_modules(os.path.join(_load.folder, file)))
    for task in dag.tasks.values():
        for field in task.template_fields:
            for value in texts(getattr(task, field, None)):
                if task.template_ext and value.endswith(tuple(task.template_ext)) and " " not in value:
                    try:
                        paths.add(os.path.abspath(find(value, task)))
                    except FileNotFoundError as e:
                        faults.append("%s: %s" % (file, e))
    found = {}
    for path in sorted(paths):
        name = os.path.relpath(path, _load.folder)
        if name.startswith(".."):
            faults.append("%s: %s is not below the folder of this file, which is all that task managers get" % (file, path))
        with open(path, encoding="utf-8") as f:
            found[name] = f.read()
    return found


def texts(value: Any) -> Iterable[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, dict):
        for inner in value.values():
            yield from texts(inner)
    elif isinstance(value, (list, tuple)):
        for inner in value:
            yield from texts(inner)


def secrets(dag: DAG, files: Iterable[str]) -> dict[str, str]:
    """The variables and connections that the file names, as references to Weir's secrets, for task managers without _lookup."""
    text = "\n".join(files)
    name = r"""(?:get\(\s*)?['"]?([\w.-]+)"""
    keys = {"AIRFLOW_VAR_" + v.upper() for v in re.findall(r"\bvar\.(?:value|json)\." + name + r"|\bVariable\.get\(\s*(?:key\s*=\s*)?['\"]([\w.-]+)", text) for v in v if v}
    keys |= {"AIRFLOW_CONN_" + c.upper() for c in re.findall(r"\b(?:get_connection\(\s*|Connection\.get\(\s*|conn_id\s*=\s*|Hook\(\s*)['\"]([\w.-]+)", text)}
    keys |= {"AIRFLOW_CONN_" + c.upper() for c in re.findall(r"\{\{[^}]*\bconn\.(\w+)", text) if c != "get"}
    keys |= {"AIRFLOW_CONN_" + c.upper() for task in dag.tasks.values() for c in task.connections()}
    return {SECRET + key: "secret:%s?" % key for key in sorted(keys)}
