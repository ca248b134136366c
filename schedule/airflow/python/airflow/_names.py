"""Which of Airflow's modules have which names here, by their old paths and the new ones."""
from __future__ import annotations

import importlib
import importlib.abc
import importlib.machinery
import importlib.util
import sys
from collections.abc import Sequence
from types import ModuleType
from typing import Any, Optional

# The modules of this package that have the names, by their words.
HOMES = {
    "_dag": """DAG TaskGroup BaseOperator XComArg Param ParamsDict Label EdgeModifier chain chain_linear cross_downstream TriggerRule
        WeightRule Asset Dataset CronTriggerTimetable CronDataIntervalTimetable DeltaTriggerTimetable DeltaDataIntervalTimetable""",
    "_context": """Variable Connection BaseHook Context get_current_context AirflowException AirflowSkipException AirflowFailException
        AirflowSensorTimeout AirflowTaskTimeout AirflowNotFoundException TaskInstance DagRun macros ds_add
        ds_format""",
    "_decorators": "dag task task_group",
    "_times": "datetime days_ago make_aware parse utcnow",
    "_operators": """BashOperator PythonOperator BranchPythonOperator ShortCircuitOperator EmptyOperator DummyOperator BaseBranchOperator
        HttpOperator SimpleHttpOperator""",
    "_sql": """SQLExecuteQueryOperator SQLCheckOperator SQLValueCheckOperator BranchSQLOperator PostgresOperator MySqlOperator SqliteOperator
        SqlSensor DbApiHook SqliteHook PostgresHook MySqlHook fetch_all_handler fetch_one_handler""",
    "_spark": "SparkSubmitOperator",
    "_sensors": """BaseSensorOperator PokeReturnValue FileSensor PythonSensor BashSensor HttpSensor ExternalTaskSensor DateTimeSensor
        DateTimeSensorAsync TimeDeltaSensor TimeDeltaSensorAsync TimeSensor""",
}

EXCEPTIONS = "AirflowException AirflowSkipException AirflowFailException AirflowSensorTimeout AirflowTaskTimeout AirflowNotFoundException"
PYTHON = "PythonOperator BranchPythonOperator ShortCircuitOperator"
SENSOR = "BaseSensorOperator PokeReturnValue"
CHECKS = "SQLCheckOperator SQLValueCheckOperator BranchSQLOperator"
TIMETABLES = "CronTriggerTimetable CronDataIntervalTimetable DeltaTriggerTimetable DeltaDataIntervalTimetable"

MODULES = {
    "airflow": "DAG Asset Dataset XComArg",
    "airflow.sdk": """DAG Asset BaseOperator BaseSensorOperator BaseHook Connection Context EdgeModifier Label Param ParamsDict PokeReturnValue TaskGroup
        TriggerRule Variable WeightRule XComArg chain chain_linear cross_downstream dag get_current_context task task_group TaskInstance macros """ + TIMETABLES,
    "airflow.providers.common.compat.sdk": "",
    "airflow.sdk.bases.operator": "BaseOperator chain chain_linear cross_downstream",
    "airflow.sdk.bases.sensor": SENSOR,
    "airflow.sdk.bases.hook": "BaseHook",
    "airflow.sdk.exceptions": EXCEPTIONS,
    "airflow.sdk.definitions.asset": "Asset Dataset",
    "airflow.sdk.definitions.context": "Context get_current_context",
    "airflow.sdk.definitions.param": "Param ParamsDict",
    "airflow.exceptions": EXCEPTIONS,
    "airflow.decorators": "dag task task_group",
    "airflow.decorators.task_group": "task_group",
    "airflow.datasets": "Dataset",
    "airflow.assets": "Asset",
    "airflow.models": "DAG BaseOperator Variable Connection Param XComArg TaskInstance DagRun",
    "airflow.models.dag": "DAG dag",
    "airflow.models.dagrun": "DagRun",
    "airflow.models.taskinstance": "TaskInstance",
    "airflow.models.baseoperator": "BaseOperator chain chain_linear cross_downstream",
    "airflow.models.param": "Param ParamsDict",
    "airflow.models.variable": "Variable",
    "airflow.models.connection": "Connection",
    "airflow.models.xcom_arg": "XComArg",
    "airflow.hooks.base": "BaseHook",
    "airflow.timetables.interval": "CronDataIntervalTimetable DeltaDataIntervalTimetable",
    "airflow.timetables.trigger": "CronTriggerTimetable DeltaTriggerTimetable",
    "airflow.macros": "ds_add ds_format",
    "airflow.utils.dates": "days_ago",
    "airflow.utils.timezone": "datetime make_aware parse utcnow",
    "airflow.utils.task_group": "TaskGroup",
    "airflow.utils.trigger_rule": "TriggerRule",
    "airflow.utils.weight_rule": "WeightRule",
    "airflow.utils.edgemodifier": "Label EdgeModifier",
    "airflow.utils.helpers": "chain cross_downstream",
    "airflow.utils.context": "Context",
    "airflow.operators.bash": "BashOperator",
    "airflow.operators.bash_operator": "BashOperator",
    "airflow.operators.python": PYTHON + " get_current_context",
    "airflow.operators.python_operator": PYTHON,
    "airflow.operators.empty": "EmptyOperator",
    "airflow.operators.dummy": "DummyOperator EmptyOperator",
    "airflow.operators.dummy_operator": "DummyOperator",
    "airflow.operators.branch": "BaseBranchOperator",
    "airflow.operators.sql": CHECKS,
    "airflow.sensors.base": SENSOR,
    "airflow.sensors.bash": "BashSensor",
    "airflow.sensors.python": "PythonSensor",
    "airflow.sensors.filesystem": "FileSensor",
    "airflow.sensors.sql": "SqlSensor",
    "airflow.sensors.external_task": "ExternalTaskSensor",
    "airflow.sensors.date_time": "DateTimeSensor DateTimeSensorAsync",
    "airflow.sensors.time_delta": "TimeDeltaSensor TimeDeltaSensorAsync",
    "airflow.sensors.time_sensor": "TimeSensor",
    "airflow.providers.standard.operators.bash": "BashOperator",
    "airflow.providers.standard.operators.python": PYTHON + " get_current_context",
    "airflow.providers.standard.operators.empty": "EmptyOperator",
    "airflow.providers.standard.operators.branch": "BaseBranchOperator",
    "airflow.providers.standard.sensors.bash": "BashSensor",
    "airflow.providers.standard.sensors.python": "PythonSensor",
    "airflow.providers.standard.sensors.filesystem": "FileSensor",
    "airflow.providers.standard.sensors.external_task": "ExternalTaskSensor",
    "airflow.providers.standard.sensors.date_time": "DateTimeSensor DateTimeSensorAsync",
    "airflow.providers.standard.sensors.time_delta": "TimeDeltaSensor TimeDeltaSensorAsync",
    "airflow.providers.standard.sensors.time": "TimeSensor",
    "airflow.providers.common.sql.operators.sql": "SQLExecuteQueryOperator " + CHECKS,
    "airflow.providers.common.sql.sensors.sql": "SqlSensor",
    "airflow.providers.common.sql.hooks.sql": "DbApiHook fetch_all_handler fetch_one_handler",
    "airflow.providers.common.sql.hooks.handlers": "fetch_all_handler fetch_one_handler",
    "airflow.providers.sqlite.operators.sqlite": "SqliteOperator",
    "airflow.providers.sqlite.hooks.sqlite": "SqliteHook",
    "airflow.providers.postgres.operators.postgres": "PostgresOperator",
    "airflow.providers.postgres.hooks.postgres": "PostgresHook",
    "airflow.providers.mysql.operators.mysql": "MySqlOperator",
    "airflow.providers.mysql.hooks.mysql": "MySqlHook",
    "airflow.providers.apache.spark.operators.spark_submit": "SparkSubmitOperator",
    "airflow.contrib.operators.spark_submit_operator": "SparkSubmitOperator",
    "airflow.providers.http.operators.http": "HttpOperator SimpleHttpOperator",
    "airflow.providers.http.sensors.http": "HttpSensor",
}

MODULES["airflow.providers.common.compat.sdk"] = MODULES["airflow.sdk"] + " " + EXCEPTIONS

HOME = {name: home for home, names in HOMES.items() for name in names.split()}
FOLDERS = {module[:i] for module in MODULES for i, c in enumerate(module) if c == "."}


def missing(module: str, name: str) -> Optional[str]:
    """What to say if a file cannot import a name; None if it can."""
    if module not in MODULES and module not in FOLDERS:
        return "Weir does not know %s%s: it has the operators of airflow.providers.standard, common.sql and http, and SparkSubmitOperator" % (module, name and " and its " + name)
    if name in ("", "*") or name in MODULES.get(module, "").split() or module + "." + name in MODULES or module + "." + name in FOLDERS:
        return None
    has = sorted(MODULES.get(module, "").split())
    return "Weir does not know %s of %s%s" % (name, module, ": it has " + ", ".join(has) if 0 < len(has) < 9 else "")


def find(module: str, name: str) -> Any:
    if name not in MODULES.get(module, "").split():
        raise AttributeError(missing(module, name) or "%s has no %s" % (module, name))
    return getattr(importlib.import_module("airflow." + HOME[name]), name)


class Finder(importlib.abc.MetaPathFinder, importlib.abc.Loader):
    """Makes the modules of the table, and pendulum where there is none."""

    def find_spec(self, fullname: str, path: Optional[Sequence[str]], target: Optional[ModuleType] = None) -> Optional[importlib.machinery.ModuleSpec]:
        if fullname in MODULES or fullname in FOLDERS or fullname == "pendulum":
            return importlib.util.spec_from_loader(fullname, self, is_package=True)
        if fullname.startswith("airflow.") and not fullname.startswith("airflow._"):
            raise ModuleNotFoundError(missing(fullname, ""), name=fullname)
        return None

    def exec_module(self, module: ModuleType) -> None:
        if module.__name__ == "pendulum":
            from . import _times
            vars(module).update({name: getattr(_times, name) for name in _times.PENDULUM})
            return
        for name in MODULES.get(module.__name__, "").split():
            setattr(module, name, find(module.__name__, name))


def install() -> None:
    sys.meta_path.append(Finder())
