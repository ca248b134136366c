"""Hooks of schemathesis for api.sh. They give most requests real ids, and keep every URL out of all requests."""

import atexit
import collections
import hashlib
import zlib
from typing import Any

import schemathesis

# What api.sh has made, by the name of a parameter or a field.
REAL: dict[str, Any] = {
    "id": "shops", "pipeline": "shops", "epoch": 1, "operator": "hours", "from": "source", "to": "source fields",
    "dag": "nightly", "run": "last", "task": "load", "name": "spare",
    "pack": "/flow.wj", "checkpoint": 1, "key": "a", "source": "source", "split": "a.jsonl",
}

# These may end what they name, so each gets a job or a DAG of its own.
ENDING = {"CancelJob": "cancelled", "StopJob": "stopped", "TakeSavepoint": "saved", "DisposeSavepoint": "saved", "RemoveDAG": "spare"}

# What the operations that poll ask about.
POLLED = {"PollCheckpoint": "checkpoint", "PollSavepoint": "savepoint", "PollRescale": "rescaling"}

# The fields of a body that name a folder or a table to write.
TARGETS = {"to", "target-directory", "targetDirectory"}

sent: collections.Counter[str] = collections.Counter()
statuses: collections.defaultdict[str, collections.Counter[int]] = collections.defaultdict(collections.Counter)


def without_urls(value: Any) -> Any:
    """Turns each URL into a path below the job manager's root directory."""
    if isinstance(value, str) and "://" in value:
        return folder_for(value)
    if isinstance(value, list):
        return [without_urls(v) for v in value]
    if isinstance(value, dict):
        return {k: without_urls(v) for k, v in value.items()}
    return value


def folder_for(text: str) -> str:
    return f"/out/{zlib.crc32(text.encode(errors='replace'))}"


def request_id(kind: str) -> str:
    """Returns the id of a request that ended with the first epoch of the first job, as web/trigger.go computes it."""
    return f"{1:016x}" + hashlib.sha256(f"{kind} job-000001 1".encode()).hexdigest()[:16]


@schemathesis.hook
def before_call(ctx: schemathesis.HookContext, case: schemathesis.Case, kwargs: dict[str, Any]) -> None:
    """Of four requests, one stays as generated, one gets a real path, and two also get real names in their body."""
    operation = case.operation.definition.raw["operationId"]
    sent[operation] += 1
    turn = sent[operation] % 4
    case.body = without_urls(case.body)
    path = case.path_parameters or {}
    for name in path:
        if name in ("id", "pipeline", "dag") and operation in ENDING:
            path[name] = ENDING[operation] if turn else f"x{path[name]}"  # schemathesis reuses ids that it has seen
        elif turn and name == "request":
            path[name] = request_id(POLLED[operation])
        elif turn and name in REAL:
            path[name] = REAL[name]
    if turn not in (1, 2) or not isinstance(case.body, dict):
        return
    for name, value in case.body.items():
        if operation == "Backfill":
            case.body[name] = "2025-01-01" if name in ("from", "to") else value
        elif name in TARGETS and isinstance(value, str):
            case.body[name] = folder_for(value)
        elif name in ("pack", "checkpoint", "operator", "key", "source", "split"):
            case.body[name] = REAL[name]
        elif name in ("dag", "name"):
            case.body[name] = f"generated{sent[operation]}"
    if operation == "SubmitDAG" and isinstance(case.body.get("tasks"), list):
        tasks = [task for task in case.body["tasks"] if isinstance(task, dict)] or [{}]
        case.body["tasks"] = [task | {"name": f"task{i}", "after": []} for i, task in enumerate(tasks)]


@schemathesis.hook
def after_call(ctx: schemathesis.HookContext, case: schemathesis.Case, response: schemathesis.Response) -> None:
    operation = case.operation.definition.raw["operationId"]
    statuses[operation][response.status_code] += 1


@atexit.register
def print_statuses() -> None:
    """Shows how far the requests of each operation came."""
    for operation, counts in sorted(statuses.items()):
        print(f"{operation:22}", *(f"{n} x {status} " for status, n in sorted(counts.items())))
