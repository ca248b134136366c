"""Does once, in the warm process, the work that every task would repeat."""
from __future__ import annotations

import contextlib
import functools
import importlib
import sys

from airflow.sdk.execution_time import comms, supervisor
from airflow.sdk.log import configure_logging
from airflow.utils.file import iter_airflow_imports

# The task runner imports these inside its functions.
MODULES = (
    "airflow.dag_processing.dagbag",
    "airflow.sdk.serde",
)


def runtime() -> None:
    for name in MODULES:
        importlib.import_module(name)
    supervisor.block_orm_access()
    configure_logging(output=sys.stdout, colored_console_log=False)
    comms.TypeAdapter = functools.cache(comms.TypeAdapter)
    comms.TypeAdapter(comms.ToTask)


@functools.cache
def imports_of(path: str) -> None:
    """Imports the modules of Airflow and its providers that a DAG file names. The user's own modules and other
    libraries may start threads or read variables, so only the task imports those."""
    for name in iter_airflow_imports(path):
        with contextlib.suppress(Exception):  # the task imports it again, and reports the error
            importlib.import_module(name)
