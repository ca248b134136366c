"""The life of a forked process."""

from __future__ import annotations

import atexit
import json
import os
import socket
import sys
from typing import Any

import structlog
from airflow.sdk.execution_time import comms, task_runner

from . import callbacks, task, trigger


def main() -> int:
    atexit._clear()  # those handlers belong to the warm process
    order = read_order()
    os.chdir(order["dir"])
    os.environ.update(order["env"])
    os.environ["PATH"] += os.pathsep + os.path.dirname(sys.executable)  # pip installs spark-submit and dbt there
    for name in order["unset"] or ():
        os.environ.pop(name, None)
    try:
        work(order)
    except SystemExit as stop:
        return stop.code if isinstance(stop.code, int) else 1
    finally:
        atexit._run_exitfuncs()
        sys.stdout.flush()
    return 0


def read_order() -> dict[str, Any]:
    """Reads the JSON that precedes the SDK's frames. It says what this process is for."""
    with socket.socket(fileno=os.dup(0)) as channel:
        size = int.from_bytes(channel.recv(4, socket.MSG_WAITALL), "big")
        return json.loads(channel.recv(size, socket.MSG_WAITALL))


def work(order: dict[str, Any]) -> None:
    task.extend_runner(order["parameters"] or {})
    if order["mode"] == "task":
        task_runner.main()
        return
    log = structlog.get_logger(logger_name="task")
    task_runner.SUPERVISOR_COMMS = comms.CommsDecoder(log=log)
    details = task_runner.get_startup_details()
    if order["mode"] == "trigger":
        trigger.wait(details, order["deferral"], log)
    elif order["mode"] == "crash":
        callbacks.of_crashed_task(details, order["reason"], log)
    else:
        callbacks.of_dag(details, order["mode"], order["reason"], log)
