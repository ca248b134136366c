"""What a task can ask while it runs: the run's dates, parameters, results, variables and connections."""
from __future__ import annotations

import datetime as dt
import importlib
import json
import logging
import os
import re
import socket
import threading
import time
from collections.abc import Callable, Iterable
from types import SimpleNamespace
from typing import Any, Optional, Union
from urllib.parse import parse_qsl, quote, unquote, urlsplit

from . import _load, _lookup, _times, _xcom
from ._dag import BaseOperator, DagParam, Mapped, Param, XComArg

Context = dict
NOT_GIVEN: Any = object()
SECRET = "SECRET_"  # before the name of a variable that has a secret


class AirflowException(Exception):
    """The task failed."""


class AirflowSkipException(AirflowException):
    """The task is skipped."""


class AirflowFailException(AirflowException):
    """The task failed for good."""


class AirflowSensorTimeout(AirflowException):
    """What a sensor waits for has not come."""


class AirflowTaskTimeout(BaseException):
    """The task took longer than its execution_timeout."""


class AirflowNotFoundException(AirflowException):
    """There is no such variable or connection."""


for _kind in (AirflowException, AirflowSkipException, AirflowFailException, AirflowSensorTimeout, AirflowTaskTimeout, AirflowNotFoundException):
    _kind.__module__ = "airflow.exceptions"  # as tracebacks name it


class VariableNotFound(AirflowNotFoundException, KeyError):
    """Files for Airflow 2 catch a KeyError."""

    __str__ = Exception.__str__


def setting(kind: str, name: str, cure: str) -> str:
    """A variable's or connection's text: Weir's secret, else what the environment has by Airflow's name."""
    key = "AIRFLOW_%s_%s" % (kind, name.upper())
    text = _lookup.lookup(kind, name) if _lookup.DESCRIPTOR else os.environ.get(SECRET + key) or None
    if text is None:
        text = os.environ.get(key)
    if text is None or kind == "CONN" and not text:
        if _current and not _lookup.DESCRIPTOR and SECRET + key not in os.environ:
            logging.getLogger("airflow.task").warning("the secret %s was not looked up, because the DAG's files do not contain the name %r: upgrade this task manager", key, name)
        if not _current and not _lookup.DESCRIPTOR:  # the file is being submitted, and the stand-in reads no secrets then
            cure += "; top-level code needs it in this command's environment too"
        raise AirflowNotFoundException("%s is not there: keep it as a secret named %s%s" % (name, key, cure))
    return text


class Variable:
    @classmethod
    def get(cls, key: str, default: Any = NOT_GIVEN, deserialize_json: bool = False, default_var: Any = NOT_GIVEN) -> Any:
        try:
            text = setting("VAR", key, "")
        except AirflowNotFoundException as error:
            for given in (default, default_var):
                if given is not NOT_GIVEN:
                    return given
            raise VariableNotFound(*error.args) from None
        return json.loads(text) if deserialize_json else text

    @classmethod
    def set(cls, key: str, value: Any, **others: Any) -> None:
        raise AirflowException("Variable.set(%r): a task cannot change Weir's secrets; return the value to the tasks behind it" % key)


class Connection:
    """Where a service is and how to log in, from Airflow's URI or JSON."""

    def __init__(
        self, conn_id: Optional[str] = None, conn_type: str = "", host: str = "", login: Optional[str] = None, password: Optional[str] = None,
        schema: str = "", port: Optional[int] = None, extra: Union[str, dict[str, Any], None] = None, uri: str = "", description: str = "",
    ) -> None:
        self.conn_id, self.conn_type, self.host, self.login, self.password = conn_id, conn_type, host, login, password
        self.schema, self.port = schema, port
        self.extra_dejson: dict[str, Any] = json.loads(extra) if isinstance(extra, str) and extra else dict(extra or {})
        if uri:
            u = urlsplit(uri)
            self.conn_type = {"postgresql": "postgres"}.get(u.scheme, u.scheme)
            self.host, self.port = unquote(u.hostname or ""), u.port
            self.login, self.password = (x if x is None else unquote(x) for x in (u.username, u.password))
            self.schema = unquote(u.path[1:])
            query = dict(parse_qsl(u.query, keep_blank_values=True))
            self.extra_dejson = json.loads(query["__extra__"]) if "__extra__" in query else query

    @property
    def extra(self) -> str:
        return json.dumps(self.extra_dejson)

    def get_uri(self) -> str:
        login = quote(self.login or "", safe="") + (":" + quote(self.password, safe="") if self.password else "")
        return "%s://%s%s%s/%s" % (self.conn_type, login and login + "@", self.host, ":%d" % self.port if self.port else "", quote(self.schema))

    @classmethod
    def get(cls, conn_id: str) -> Connection:
        text = setting("CONN", conn_id, ": a URI such as postgres://user:password@host:5432/database")
        if text.lstrip().startswith("{"):
            fields = json.loads(text)
            fields.setdefault("conn_type", fields.pop("type", ""))
            return cls(conn_id, **fields)
        return cls(conn_id, uri=text)

    get_connection_from_secrets = get


class BaseHook:
    log = logging.getLogger("airflow.task")

    @classmethod
    def get_connection(cls, conn_id: str) -> Connection:
        return Connection.get(conn_id)


class Named:
    """What templates call var.value.NAME, var.json.NAME and conn.NAME."""

    def __init__(self, get: Any) -> None:
        self._get = get

    def __getattr__(self, name: str) -> Any:
        if name.startswith("__"):
            raise AttributeError(name)
        return self._get(name)

    def get(self, name: str, default: Any = None) -> Any:
        try:
            return self._get(name)
        except AirflowNotFoundException:
            return default


# What Airflow has in the context of tasks and Weir has not.
ABSENT = """inlet_events outlet_events triggering_asset_events triggering_dataset_events prev_start_date_success prev_end_date_success
    prev_data_interval_start_success prev_data_interval_end_success prev_ds prev_ds_nodash prev_execution_date prev_execution_date_success
    task_state_store asset_state_store""".split()
ONLY_OLDER = "execution_date next_execution_date next_ds next_ds_nodash yesterday_ds tomorrow_ds".split()


def ds_add(ds: str, days: int) -> str:
    return (dt.datetime.strptime(str(ds), "%Y-%m-%d") + dt.timedelta(days=days)).strftime("%Y-%m-%d")


def ds_format(ds: str, input_format: str, output_format: str) -> str:
    return dt.datetime.strptime(str(ds), input_format).strftime(output_format)


class Macros(SimpleNamespace):
    def __getattr__(self, name: str) -> Any:
        if name in ("uuid", "dateutil"):
            return importlib.import_module(name)
        raise AttributeError("macros has no %s here" % name)


macros = Macros(ds_add=ds_add, ds_format=ds_format, datetime=dt.datetime, timedelta=dt.timedelta, time=time, json=json)


class DagRun(SimpleNamespace):
    """The run that a task belongs to."""


# A result that has keys besides return_value is an object with this one alone.
KEYS = "airflow.xcom"
on_push: list[Callable[[], None]] = []
_pushing = threading.RLock()  # a task may push from several threads


class TaskInstance:
    """One try of a task."""

    def __init__(self, task: BaseOperator, dag_run: DagRun) -> None:
        self.task, self.dag_run = task, dag_run
        self.task_id, self.dag_id, self.run_id = task.task_id, task.dag_id, dag_run.run_id
        self.try_number = int(os.environ.get("WEIR_TRY", "1"))
        self.retries_left = int(os.environ.get("WEIR_RETRIES_LEFT", "0"))
        self.max_tries = self.try_number - 1 + self.retries_left
        self.start_date = _times.now()
        self.end_date: Optional[dt.datetime] = None
        self.state = "running"
        self.map_index = int(os.environ.get("WEIR_ITEM_INDEX", "-1"))
        self.pushed: dict[str, Any] = {}
        self.execution_date = self.logical_date = dag_run.logical_date
        self.hostname = socket.gethostname()
        self.log = task.log
        self._results: Optional[dict[str, Any]] = None

    @property
    def duration(self) -> Optional[float]:
        return (self.end_date - self.start_date).total_seconds() if self.end_date else None

    def get_dagrun(self) -> DagRun:
        return self.dag_run

    def current_state(self) -> str:
        return self.state

    @property
    def log_url(self) -> str:
        """The task's page in the web console, whose address comes from the same setting as in Airflow."""
        base = os.environ.get("AIRFLOW__API__BASE_URL") or "http://127.0.0.1:8081"
        return "%s/#dags/%s/%s?task=%s" % (base.rstrip("/"), *(quote(name, safe="") for name in (self.dag_id, self.run_id, self.task_id)))

    @property
    def results(self) -> dict[str, Any]:
        if self._results is None:
            path = os.environ.get("WEIR_RESULTS")
            self._results = {}
            if path:
                with open(path, encoding="utf-8") as f:
                    self._results = json.load(f, object_hook=_xcom.decode_object) or {}
        return self._results

    def xcom_push(self, key: str, value: Any, **others: Any) -> None:
        with _pushing:
            self.pushed[key] = value
            for listener in on_push:
                listener()

    def xcom_pull(self, task_ids: Union[str, Iterable[str], None] = None, dag_id: Optional[str] = None, key: str = "return_value", *,
                  default: Any = None, map_indexes: Any = None, **others: Any) -> Any:
        if dag_id not in (None, self.dag_id):
            raise AirflowException("xcom_pull: results of DAG %s are not here: a task sees those of its own run" % dag_id)
        if others.get("run_id") not in (None, self.run_id) or others.get("include_prior_dates") and self.xcom_pull(task_ids, key=key) is None:
            raise AirflowException("xcom_pull: the stand-in has no results of other runs: install Airflow, and submit the DAG again")
        pull = self._pull_as_airflow2 if _load.older else self._pull
        return pull(task_ids, key, default, map_indexes)

    def _pull_as_airflow2(self, task_ids: Any, key: Optional[str], default: Any, map_indexes: Any) -> Any:
        """Returns a list for several tasks or indexes and for a mapped task. Missing values are left out of it."""
        names = self._latest_first() if task_ids is None else [task_ids] if isinstance(task_ids, str) else task_ids
        several = isinstance(map_indexes, Iterable)
        wanted = list(dict.fromkeys(map_indexes)) if several else [map_indexes]
        rows = []
        for name in dict.fromkeys(names):
            found = self._xcoms(name, key, named=task_ids is not None)
            rows += [(i, found[i]) for i in (found if map_indexes is None else wanted) if i in found]
        if not several and (task_ids is None or isinstance(task_ids, str)):
            if not rows:
                return default
            if map_indexes is not None or rows[0][0] < 0:
                return rows[0][1]
        return [value for _, value in rows]

    def _xcoms(self, name: str, key: Optional[str], named: bool) -> dict[int, Any]:
        """Returns the values that the instances of a task have for a key, by map index."""
        assert self.task.dag is not None
        task, stored = self.task.dag.tasks.get(name), self.results.get(name)
        results = dict(enumerate(stored or [])) if isinstance(task, Mapped) else {-1: stored}
        if name == self.task_id:
            results = {self.map_index: {KEYS: self.pushed}}
        found = {}
        for index, result in results.items():
            keys = {k: v for k, v in unpacked(result).items() if v is not None or k != "return_value"}
            if key is None and len(keys) > 1:
                raise AirflowException("%s has several XComs: give xcom_pull a key" % name)
            if key and isinstance(keys.get("return_value"), dict) and (named or task and task.multiple_outputs):
                keys = {**keys["return_value"], **keys}
            found.update({index: value for k, value in keys.items() if key in (None, k)})
        return found

    def _latest_first(self) -> list[str]:
        """Orders the tasks by the graph, which stands in for time: this one, its upstream tasks, and the others."""
        assert self.task.dag is not None
        after = {name: {name, *task.behind_it()} for name, task in self.task.dag.tasks.items()}
        return sorted(after, key=lambda name: (self.task_id not in after[name], len(after[name])))

    def _pull(self, task_ids: Any, key: str, default: Any, map_indexes: Any) -> Any:
        if task_ids is None or task_ids == self.task_id and self.map_index < 0:
            return self.pushed.get(key, default)
        if not isinstance(task_ids, str):
            return [self._pull(t, key, default, map_indexes) for t in task_ids]
        value = self.results.get(task_ids)
        if self.task.dag and isinstance(self.task.dag.tasks.get(task_ids), Mapped):
            if map_indexes is None:  # an instance that failed, was skipped or returned None has left no XCom
                return [item for item in (part(v, key, None) for v in value or []) if item is not None]
            items = dict(enumerate(value or []))
            if isinstance(map_indexes, int):
                return part(items.get(map_indexes), key, default)
            return [part(items.get(i), key, default) for i in map_indexes]
        return part(value, key, default)

    def resolve(self, value: Union[XComArg, DagParam]) -> Any:
        if isinstance(value, DagParam):
            return parameters(self.task)[0][value.name]
        return self._pull(value.operator.task_id, value.key, None, None)


def part(result: Any, key: str, default: Any) -> Any:
    """What one task left under a key; the keys of an object that it returned count too."""
    keys = unpacked(result)
    returned = keys.get("return_value")
    value = keys[key] if key in keys else returned.get(key) if isinstance(returned, dict) else None
    return default if value is None else value


def unpacked(result: Any) -> dict[str, Any]:
    return dict(result[KEYS]) if isinstance(result, dict) and set(result) == {KEYS} else {"return_value": result}


def parameters(task: BaseOperator) -> tuple[dict[str, Any], dict[str, Any]]:
    """Parameters with their types: the DAG's defaults, the task's, then those of the run; and the last alone."""
    assert task.dag is not None
    given: dict[str, str] = json.loads(os.environ.get("WEIR_PARAMETERS") or "{}") or {}
    values = {k: v.value if isinstance(v, Param) else v for k, v in {**task.dag.params, **task.params}.items()}
    defaults = {k: as_text(v.value if isinstance(v, Param) else v) for k, v in task.dag.params.items()}
    names = json.loads(os.environ.get("WEIR_RUN_PARAMETERS") or "null") or []
    run = {}
    for name, text in given.items():
        if name in names or text != defaults.get(name):
            run[name] = values[name] = text if isinstance(values.get(name, ""), str) else json.loads(text)
    return values, run


def as_text(value: Any) -> str:
    return value if isinstance(value, str) else json.dumps(value)


_current: list[dict[str, Any]] = []


def get_current_context() -> dict[str, Any]:
    if not _current:
        raise AirflowException("get_current_context: no task runs here")
    return _current[-1]


def context(task: BaseOperator) -> dict[str, Any]:
    """What templates and callables see, as Airflow 3 has it, or 2."""
    assert task.dag is not None
    start, end = (_times.moment(os.environ["WEIR_RUN_" + x]) for x in ("START", "END"))
    # Airflow 3 names a run by the time at which it is due, 2 and its timetables by the start of what it covers.
    date = start = start if task.dag.has_intervals else end
    params, conf = parameters(task)
    run = DagRun(dag_id=task.dag_id, run_id=os.environ.get("WEIR_RUN", ""), conf=conf, logical_date=date, execution_date=date,
                 data_interval_start=start, data_interval_end=end, run_after=end)
    ti = TaskInstance(task, run)
    ds = date.strftime("%Y-%m-%d")
    values = {
        "dag": task.dag, "task": task, "ti": ti, "task_instance": ti, "dag_run": run, "run_id": run.run_id, "params": params,
        "ds": ds, "ds_nodash": ds.replace("-", ""), "ts": date.isoformat(), "ts_nodash": date.strftime("%Y%m%dT%H%M%S"),
        "ts_nodash_with_tz": re.sub("[-:]", "", date.isoformat()), "logical_date": date, "data_interval_start": start, "data_interval_end": end,
        "macros": macros, "conn": Named(Connection.get), "outlets": task.outlets, "task_instance_key_str": "%s__%s__%s" % (task.dag_id, task.task_id, ds.replace("-", "")),
        "var": SimpleNamespace(value=Named(Variable.get), json=Named(lambda name: Variable.get(name, deserialize_json=True))),
    }
    if _load.older:
        day = dt.timedelta(days=1)
        values.update(execution_date=date, next_execution_date=end, next_ds=end.strftime("%Y-%m-%d"), next_ds_nodash=end.strftime("%Y%m%d"),
                      yesterday_ds=(date - day).strftime("%Y-%m-%d"), tomorrow_ds=(date + day).strftime("%Y-%m-%d"))
    return {**values, **task.dag.macros}
