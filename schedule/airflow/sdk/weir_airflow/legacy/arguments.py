"""Translates the arguments of Airflow 2 for the constructors of Airflow 3."""

from __future__ import annotations

import functools
import sys
from datetime import timedelta
from typing import Any

from .. import imports
from . import usage

DAG_RENAMED = {
    "schedule_interval": "schedule",
    "timetable": "schedule",
    "concurrency": "max_active_tasks",
    "fail_stop": "fail_fast",
}
DAG_UI_ONLY = ("default_view", "orientation", "full_filepath")
TRIGGER_RULES = {"dummy": "always", "none_failed_or_skipped": "none_failed_min_one_success"}
# Module of the standard provider, class, old argument, new argument.
OPERATORS_RENAMED = (
    ("operators.trigger_dagrun", "TriggerDagRunOperator", "execution_date", "logical_date"),
    ("sensors.external_task", "ExternalTaskMarker", "execution_date", "logical_date"),
    ("operators.datetime", "BranchDateTimeOperator", "use_task_execution_date", "use_task_logical_date"),
    ("operators.weekday", "BranchDayOfWeekOperator", "use_task_execution_day", "use_task_logical_date"),
    ("sensors.weekday", "DayOfWeekSensor", "use_task_execution_day", "use_task_logical_date"),
)


def install(airflow2: bool) -> None:
    imports.after("airflow.sdk.definitions.dag", functools.partial(_adapt_dag, airflow2))
    imports.after("airflow.sdk.bases.operator", _adapt_base_operator)
    imports.after("airflow.sdk.api.datamodels._generated", _adapt_trigger_rule)
    imports.after("airflow.task.trigger_rule", _adapt_trigger_rule)
    imports.after("airflow.models.variable", _adapt_variable)
    imports.after("airflow.providers.docker.operators.docker", _adapt_docker)
    for module, name, old, new in OPERATORS_RENAMED:
        imports.after("airflow.providers.standard." + module, functools.partial(_adapt_operator, name, old, new))


def _rename(arguments: dict[str, Any], old: str, new: str) -> None:
    if old not in arguments:
        return
    usage.names.add(old)
    value = arguments.pop(old)
    if arguments.get(new) is None or value and old.endswith("concurrency"):  # in Airflow 2, these old names won
        arguments[new] = value
    elif value is not None:
        raise TypeError(f"both {old} and {new} are given: keep only {new}")


def _drop(arguments: dict[str, Any], *names: str) -> None:
    for name in arguments.keys() & names:
        usage.names.add(name)
        del arguments[name]


def _adapt_dag(airflow2: bool, module: Any) -> None:
    original = module.DAG.__init__

    @functools.wraps(original)
    def init(self: Any, dag_id: str, description: str | None = None, **arguments: Any) -> None:
        from airflow.sdk.configuration import conf

        for old, new in DAG_RENAMED.items():
            _rename(arguments, old, new)
        _drop(arguments, *DAG_UI_ONLY)
        if arguments.get("default_args") is None:
            arguments["default_args"] = {}
        if airflow2 and (arguments.get("start_date") or arguments["default_args"].get("start_date")):
            arguments.setdefault("schedule", timedelta(days=1))
        # Airflow 3 rejects catchup without a start date, which in Airflow 2 the tasks could still provide.
        catchup = arguments.pop("catchup", conf.getboolean("scheduler", "catchup_by_default"))
        original(self, dag_id, description=description, catchup=False, **arguments)
        # The constructor has taken this file for the one that defines the DAG.
        vars(self).update(catchup=catchup, fileloc=sys._getframe(1).f_code.co_filename)

    module.DAG.__init__ = init
    module.DAG.schedule_interval = property(lambda dag: dag.schedule)


def _replace_constructor(operator: Any, init: Any) -> None:
    original = operator.__init__
    functools.update_wrapper(init, original)
    # The metaclass recognises the outermost constructor by this attribute, and only there adds the edges of XComs.
    init.__wrapped__ = original.__wrapped__
    operator.__init__ = init


def _adapt_base_operator(module: Any) -> None:
    original = module.BaseOperator.__init__

    def init(self: Any, *args: Any, **arguments: Any) -> None:
        _drop(arguments, "provide_context")
        _rename(arguments, "task_concurrency", "max_active_tis_per_dag")
        original(self, *args, **arguments)
        given: dict[str, Any] = {}
        for parent in (self.get_dag(), self.task_group):
            given.update(getattr(parent, "default_args", None) or {})
        given.update(arguments.get("default_args") or {}, **arguments)
        if given.get("task_concurrency") and self.max_active_tis_per_dag is None:
            usage.names.add("task_concurrency")
            self.max_active_tis_per_dag = given["task_concurrency"]
        if given.get("sla"):
            usage.without_effect.add("sla")

    _replace_constructor(module.BaseOperator, init)


def _adapt_operator(name: str, old: str, new: str, module: Any) -> None:
    operator = getattr(module, name)
    original = operator.__init__

    def init(self: Any, *args: Any, **arguments: Any) -> None:
        _rename(arguments, old, new)
        original(self, *args, **arguments)

    _replace_constructor(operator, init)


def _adapt_docker(module: Any) -> None:
    original = module.DockerOperator.__init__

    def init(self: Any, *args: Any, **arguments: Any) -> None:
        if isinstance(arguments.get("auto_remove"), bool):
            arguments["auto_remove"] = "success" if arguments["auto_remove"] else "never"
        original(self, *args, **arguments)

    _replace_constructor(module.DockerOperator, init)


def _adapt_trigger_rule(module: Any) -> None:
    rules = module.TriggerRule
    renamed = {old: rules(new) for old, new in TRIGGER_RULES.items()}
    for old, rule in renamed.items():
        setattr(rules, old.upper(), rule)
    rules._missing_ = classmethod(lambda cls, value: renamed.get(value))


def _adapt_variable(module: Any) -> None:
    """Old files catch the KeyError of a missing variable, and newer ones may catch Airflow's own error."""
    from airflow.sdk.exceptions import AirflowRuntimeError, ErrorType

    original = module.Variable.get
    not_found = type("VariableNotFound", (AirflowRuntimeError, KeyError), {"__module__": module.__name__})

    @functools.wraps(original)
    def get(*args: Any, **arguments: Any) -> Any:
        try:
            return original(*args, **arguments)
        except AirflowRuntimeError as error:
            if error.error.error == ErrorType.VARIABLE_NOT_FOUND:
                raise not_found(error.error) from None
            raise

    module.Variable.get = staticmethod(get)
