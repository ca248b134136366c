"""Asks the task manager for a variable or a connection when a task needs it."""
from __future__ import annotations

import fcntl
import json
import os
import socket

# It is absent while a file is described, and on a task manager of an earlier version.
DESCRIPTOR = int(os.environ.pop("AIRFLOW_WEIR_LOOKUP_FD", 0))


def lookup(kind: str, name: str) -> str | None:
    """Returns the text of a VAR or a CONN. The lock keeps the task's threads and forked processes apart."""
    with open(os.environ["WEIR_RESULTS"], "rb") as lock, socket.socket(fileno=os.dup(DESCRIPTOR)) as channel:
        fcntl.flock(lock, fcntl.LOCK_EX)
        channel.sendall(json.dumps({"kind": kind, "name": name}).encode() + b"\n")
        with channel.makefile("rb") as lines:
            answer: dict[str, str | None] = json.loads(lines.readline())
    if "error" in answer:
        raise RuntimeError(f"AIRFLOW_{kind}_{name.upper()} could not be read: {answer['error']}")
    return answer.get("value")
