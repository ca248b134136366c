"""Configures Airflow for one DAG folder, in the same way for parsing and for running tasks."""

from __future__ import annotations

import json
import os
import sys
from importlib import machinery, metadata
from typing import Any

from . import imports, legacy

VERSIONS = ("3.2", "3.3")  # sdk.go has the same list
BUNDLE = "dags-folder"  # the name under which Airflow finds the folder


class UnsupportedAirflow(RuntimeError):
    """The interpreter has no Airflow that Weir can use."""


def version() -> str:
    """Returns the version of the installed Airflow, or raises UnsupportedAirflow."""
    cure = "install apache-airflow " + " or ".join(VERSIONS)
    for name in ("apache-airflow-core", "apache-airflow"):
        try:
            found = metadata.version(name)
        except metadata.PackageNotFoundError:
            continue
        if ".".join(found.split(".")[:2]) not in VERSIONS:
            raise UnsupportedAirflow(f"Airflow {found} is not supported: {cure}")
        return found
    raise UnsupportedAirflow(f"{sys.executable} has no Airflow: {cure}")


def prepare(folder: str, home: str, airflow2: bool) -> None:
    """Must be called once, before airflow is imported. Airflow writes its own files below home."""
    version()
    folder = os.path.abspath(folder)
    dags, plugins = os.path.join(folder, "dags"), os.path.join(folder, "plugins")
    os.makedirs(home, exist_ok=True)
    local_bundle = "airflow.dag_processing.bundles.local.LocalDagBundle"
    os.environ.update(
        AIRFLOW_HOME=home,
        AIRFLOW__CORE__DAGS_FOLDER=dags if os.path.isdir(dags) else folder,
        AIRFLOW__CORE__LOAD_EXAMPLES="False",
        AIRFLOW__DAG_PROCESSOR__DAG_BUNDLE_CONFIG_LIST=json.dumps(
            [{"name": BUNDLE, "classpath": local_bundle, "kwargs": {"path": folder}}]
        ),
        _AIRFLOW_PROCESS_CONTEXT="client",
    )
    os.environ.setdefault("AIRFLOW__CORE__DAGS_ARE_PAUSED_AT_CREATION", "False")
    if os.path.isdir(plugins):
        os.environ.setdefault("AIRFLOW__CORE__PLUGINS_FOLDER", plugins)
    # As in Airflow, these come last, so that a file such as email.py does not hide an installed module.
    sys.path += [path for path in (dags, folder, plugins) if os.path.isdir(path) and path not in sys.path]
    _write_no_bytecode_below(folder)
    imports.after("airflow.dag_processing.dagbag", _accept_any_executor)
    imports.after("airflow.providers.apache.spark.hooks.spark_submit", _add_master_weir)
    legacy.install(airflow2)


def _accept_any_executor(dagbag: Any) -> None:
    """Weir has no executors, so none has to be configured. The parser notes that the argument has no effect."""
    dagbag._validate_executor_fields = lambda *args, **kwargs: None


def _add_master_weir(module: Any) -> None:
    """The master weir, which Spark does not have, runs an application with weir run."""
    build = module.SparkSubmitHook._build_spark_submit_command

    def command(hook: Any, application: str) -> list[str]:
        words = build(hook, application)
        if hook._connection["master"] != "weir":
            return words
        end = len(words) - len(hook._application_args or ()) - 1
        return ["weir", "run", "--engine=weir", *words[words.index("--master") : end], "--", *words[end:]]

    module.SparkSubmitHook._build_spark_submit_command = command


def _write_no_bytecode_below(folder: str) -> None:
    """sys.dont_write_bytecode would also make each start compile the packages that were installed without bytecode."""
    loader: Any = machinery.SourceFileLoader
    write = loader.set_data
    prefixes = (os.path.join(folder, ""), os.path.join(os.path.realpath(folder), ""))

    def set_data(self: Any, path: str, data: bytes, **options: Any) -> None:
        if not os.path.abspath(path).startswith(prefixes):
            write(self, path, data, **options)

    loader.set_data = set_data
