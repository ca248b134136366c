"""Does the work of one task, by the protocol of Go's schedule.Process."""
from __future__ import annotations

import json
import logging
import os
import signal
import sys
import traceback
from typing import Any

from . import _context, _load, _templates, _times, _xcom
from ._context import KEYS, AirflowSkipException, AirflowTaskTimeout, context, unpacked
from ._dag import BaseOperator, Mapped, XComArg, made
from ._operators import SHORT, ShortCircuitOperator
from ._sensors import Again

MOST = 16 << 10  # schedule.MaxResult


def main(file: str, dag_id: str, task_id: str) -> int:
    logging.basicConfig(stream=sys.stdout, level=logging.INFO, format="%(asctime)s %(levelname)s %(message)s")
    try:
        _load.load(file)
        if _load.faults:
            raise _load.Refused
    except _load.Refused:
        print("\n".join(_load.faults), file=sys.stderr)
        return 1
    task = next((dag.tasks[task_id] for dag in made if dag.dag_id == dag_id and task_id in dag.tasks), None)
    if task is None:
        print("%s has no task %s of DAG %s: does what it makes depend on when or where it is read?" % (file, task_id, dag_id), file=sys.stderr)
        return 1
    if isinstance(task, Mapped):
        task = task.unmap(json.loads(os.environ["WEIR_ITEM_JSON"], object_hook=_xcom.decode_object))
    return attempt(task)


def attempt(task: BaseOperator) -> int:
    values = context(task)
    ti = values["ti"]
    _context._current.append(values)
    answer: dict[str, Any] = {}
    end = "success"
    returned, process = None, os.getpid()

    def save_xcoms() -> None:
        """Runs after each push, so that the XComs outlive an exception and the death of the process."""
        if os.getpid() != process or feeds_mapping(ti):
            return
        try:
            answer["result"] = result(task, ti, returned)
        except _context.AirflowException as error:
            task.log.warning("an XCom was not saved: %s", error)
        write_answer(answer)

    _context.on_push.append(save_xcoms)
    try:
        if is_cut(task, ti):
            raise AirflowSkipException("a short circuit before it ended the run")
        _templates.render(task, values)
        value = execute(task, values)
        answer["result"], returned = result(task, ti, value), value
        if hasattr(ti, "follow"):
            answer["follow"] = ti.follow
    except AirflowSkipException as e:
        print("skipped: %s" % e)
        answer["skip"], end = True, "skipped"
    except Again as e:
        answer["again_in_s"], end = e.after, ""
    except (Exception, AirflowTaskTimeout) as e:
        end = "retry" if ti.retries_left else "failure"
        if isinstance(e, (_context.AirflowFailException, _context.AirflowSensorTimeout)):
            answer["fail"], end = "%s: %s" % (type(e).__name__, e), "failure"
        values["exception"] = e
        trace = e.__traceback__
        while trace and os.path.dirname(trace.tb_frame.f_code.co_filename) == _load.HERE:
            trace = trace.tb_next  # the way to the user's code
        if trace is None and not isinstance(e, _context.AirflowException):
            trace = e.__traceback__
        traceback.print_exception(type(e), e, trace)
    ti.state, ti.end_date = {"failure": "failed", "retry": "up_for_retry", "": "up_for_reschedule"}.get(end, end), _times.now()
    call_back(task, end, values)
    write_answer(answer)
    return 1 if end in ("retry", "failure") else 0


def write_answer(answer: dict[str, Any]) -> None:
    if path := os.environ.get("WEIR_ANSWER"):
        with open(path + ".new", "w", encoding="utf-8") as f:
            json.dump({k: v for k, v in answer.items() if v is not None}, f, separators=(",", ":"))
        os.replace(f.name, path)


def feeds_mapping(ti: Any) -> bool:
    """Whether the scheduler would take XComs that are saved now for the input of a mapped task."""
    return (ti.map_index >= 0 or ti.state == "success") and is_mapped_over(ti.task.dag.tasks[ti.task_id])


def execute(task: BaseOperator, values: dict[str, Any]) -> Any:
    if task.before:
        task.before(values)
    task.pre_execute(values)
    call_back(task, "execute", values)
    signal.signal(signal.SIGTERM, time_out)
    try:
        returned = task.execute(values)
    except AirflowTaskTimeout:
        task.on_kill()
        raise
    finally:
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
    if task.behind:
        task.behind(values, returned)
    task.post_execute(values, *([returned] if _load.older else []))  # Airflow 3 does not pass the result
    return returned


def time_out(*_: object) -> None:
    """A task manager sends SIGTERM when the time-out has passed, and SIGKILL some seconds later."""
    raise AirflowTaskTimeout("the task received SIGTERM, as it does when it exceeds its execution_timeout")


def call_back(task: BaseOperator, when: str, values: dict[str, Any]) -> None:
    """Calls what the user wants to hear of it; that it fails does not change how the task ended."""
    functions = task.callbacks.get(when) or []
    for function in functions if isinstance(functions, (list, tuple)) else [functions]:
        try:
            function(values)
        except Exception:
            traceback.print_exc()


def is_cut(task: BaseOperator, ti: Any) -> bool:
    assert task.dag is not None
    return any(isinstance(t, ShortCircuitOperator) and unpacked(ti.results.get(name)).get(SHORT) and task.task_id in t.behind_it()
               for name, t in task.dag.tasks.items())


def result(task: BaseOperator, ti: Any, returned: Any) -> Any:
    """What the tasks behind this one can pull."""
    if isinstance(returned, (tuple, set, frozenset)) and is_mapped_over(task):
        returned = _xcom.as_list(returned)
    keys = dict(ti.pushed)
    if task.do_xcom_push and (returned is not None or "return_value" not in keys):
        keys["return_value"] = returned
    cure = "write it to a file or a table and return its name, or set do_xcom_push=False"
    value = {KEYS: keys} if ti.pushed else keys.get("return_value")
    try:
        text = json.dumps(_xcom.encode(value))
        if len(text) > MOST >= len(untyped := json.dumps(_xcom.encode(value, typed=False))):
            task.log.warning("the result fits into %d bytes only without its types: later tasks get lists and strings", MOST)
            text = untyped
    except TypeError as e:
        raise _context.AirflowException("the result of %s is kept as JSON, and %s: %s" % (task.task_id, e, cure)) from e
    if len(text) > MOST:
        raise _context.AirflowException("the result of %s has %d characters of JSON, and %d are kept: %s" % (task.task_id, len(text), MOST, cure))
    return json.loads(text)


def is_mapped_over(task: BaseOperator) -> bool:
    """Whether the scheduler expands another task over the result, for which it needs a JSON array."""
    return any(isinstance(t, Mapped) and isinstance(t.items, XComArg) and t.items.operator is task for t in task.downstream.values())
