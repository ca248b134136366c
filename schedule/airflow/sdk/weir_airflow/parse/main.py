"""Reads a request from standard input and prints one JSON report for each file. parse.go defines both."""

from __future__ import annotations

import contextlib
import gc
import json
import multiprocessing
import os
import signal
import sys
from collections.abc import Callable
from typing import Any

from .. import environment


def main() -> None:
    request = json.load(sys.stdin)
    reports = os.fdopen(os.dup(1), "w")
    os.dup2(2, 1)  # Airflow and its plugins print to standard output
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, signal.default_int_handler)
    try:
        environment.prepare(request["folder"], request["home"], request["airflow2"])
    except environment.UnsupportedAirflow as error:
        sys.exit(str(error))
    gc.disable()  # importing Airflow makes many objects and little garbage
    from .load import Loader

    loader = Loader(request["folder"], request["secrets"], request["airflow2"])
    gc.freeze()
    gc.enable()
    for file in request["files"]:
        print(isolated(loader.report, file, loader.timeout, reports.fileno()), file=reports, flush=True)
    os._exit(0)  # an orderly shutdown of Airflow takes about a second


def isolated(report: Callable[[str], Any], file: str, timeout: float, private: int) -> str:
    """Returns report(file) as JSON. It runs in a child, which does not inherit the descriptor private."""
    receiver, sender = multiprocessing.Pipe(duplex=False)
    child = os.fork()
    if child == 0:
        try:
            os.setsid()
            os.close(private)
            nowhere = os.open(os.devnull, os.O_RDWR)
            for descriptor in (0, 1, 2):
                os.dup2(nowhere, descriptor)
            sender.send_bytes(json.dumps(report(file), allow_nan=False).encode())
        finally:
            os._exit(1)
    sender.close()
    problem = ""
    try:
        with receiver, contextlib.suppress(EOFError):
            if receiver.poll(timeout):
                return receiver.recv_bytes().decode()
            problem = (
                f"parsing took more than {timeout:g} s: move slow code into tasks, "
                "or raise AIRFLOW__DAG_PROCESSOR__DAG_FILE_PROCESSOR_TIMEOUT"
            )
    finally:
        for kill in (os.kill, os.killpg):  # the group has the processes that the file started
            with contextlib.suppress(ProcessLookupError, PermissionError):
                kill(child, signal.SIGKILL)
        code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    how = f"signal {-code}" if code < 0 else f"exit code {code}"
    problem = problem or f"Python ended with {how} while it executed the file"
    return json.dumps({"error": f"{file}: {problem}"})
