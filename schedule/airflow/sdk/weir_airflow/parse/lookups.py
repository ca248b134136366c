"""Answers what the top-level code of a file asks Airflow for."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

from airflow.sdk.exceptions import ErrorType
from airflow.sdk.execution_time import comms, supervisor, task_runner

VARIABLE = "AIRFLOW_VAR_"
CONNECTION = "AIRFLOW_CONN_"


class Lookups:
    """Is both the first secrets backend and the supervisor, which Airflow asks last."""

    def __init__(self, secrets: str) -> None:
        self.count = 0
        self.missing: set[str] = set()
        self._secrets = secrets

    def install(self) -> None:
        backends = supervisor.ensure_secrets_backend_loaded
        supervisor.ensure_secrets_backend_loaded = lambda: [self, *backends()]
        task_runner.SUPERVISOR_COMMS = self
        supervisor.block_orm_access()

    def get_variable(self, key: str, **options: Any) -> None:
        self._export(VARIABLE + key.upper())

    def get_connection(self, conn_id: str, **options: Any) -> None:
        self._export(CONNECTION + conn_id.upper())

    def _export(self, name: str) -> None:
        """Leaves a secret to Airflow's backend for environment variables, which knows the formats."""
        self.count += 1
        file = Path(self._secrets, name)
        if self._secrets and file.name == name and file.is_file():
            os.environ[name] = file.read_text(encoding="utf-8").rstrip("\r\n")

    def send(self, msg: Any) -> Any:
        if isinstance(msg, comms.MaskSecret):
            return None
        if isinstance(msg, comms.GetVariable):
            self.missing.add(VARIABLE + msg.key.upper())
            return comms.ErrorResponse(error=ErrorType.VARIABLE_NOT_FOUND, detail={"key": msg.key})
        if isinstance(msg, comms.GetConnection):
            self.missing.add(CONNECTION + msg.conn_id.upper())
            return comms.ErrorResponse(error=ErrorType.CONNECTION_NOT_FOUND, detail={"conn_id": msg.conn_id})
        raise RuntimeError(f"{type(msg).__name__} is not available while a file is parsed: move the call into a task")
