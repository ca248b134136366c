"""Does once, in the warm process, the work that every task would repeat."""

from __future__ import annotations

import contextlib
import functools
import importlib

from airflow.sdk.execution_time import comms, supervisor, task_runner
from airflow.utils.file import iter_airflow_imports
from pydantic import JsonValue, TypeAdapter

from . import logs

# The task runner imports these inside its functions.
MODULES = (
    "airflow.dag_processing.dagbag",
    "airflow.dag_processing.bundles.local",
    "airflow.sdk.definitions.asset.metadata",
    "airflow.sdk.definitions.decorators",
    "encodings.idna",
    "jinja2.ext",
    "setproctitle",
)


def runtime() -> None:
    for name in MODULES:
        importlib.import_module(name)
    supervisor.block_orm_access()
    logs.configure()
    # The SDK builds these validators anew for each use.
    comms.TypeAdapter = task_runner.TypeAdapter = adapter = functools.cache(TypeAdapter)
    adapter(comms.ToTask)
    adapter(JsonValue)


@functools.cache
def imports_of(path: str) -> None:
    """Imports the modules of Airflow and its providers that a DAG file names. The user's own modules and other
    libraries may start threads or read variables, so only the task imports those."""
    for name in iter_airflow_imports(path):
        with contextlib.suppress(Exception):  # the task imports it again, and reports the error
            importlib.import_module(name)
