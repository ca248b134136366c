"""Runs the trigger of a deferred task, in place of Airflow's triggerer."""

from __future__ import annotations

import asyncio
import pkgutil
import signal
import traceback
from datetime import UTC, datetime
from typing import Any

import pendulum
from airflow.sdk import BaseOperator, exceptions, serde
from airflow.sdk.bases.operator import TRIGGER_FAIL_REPR, TriggerFailureReason
from airflow.sdk.execution_time.comms import DeferTask
from airflow.triggers.base import BaseTaskEndEvent

from .report import report


def wait(details: Any, deferral: dict[str, Any], log: Any) -> None:
    """Waits for the first event, and reports the method with which the task resumes."""
    request = DeferTask.model_validate(deferral["request"])
    deadlines = [pendulum.parse(deferral["deadline"])] if "deadline" in deferral else []
    if request.trigger_timeout is not None:
        deadlines.append(pendulum.parse(deferral["since"]) + request.trigger_timeout)
    try:
        trigger = pkgutil.resolve_name(request.classpath)(**serde.deserialize(request.trigger_kwargs))
        trigger.task_instance, trigger.timeout_after = details.ti, min(deadlines, default=None)
        event = asyncio.run(supervise(trigger, log))
        if event is None:
            resume(TRIGGER_FAIL_REPR, {"error": TriggerFailureReason.TRIGGER_TIMEOUT.value})
        elif isinstance(event, BaseTaskEndEvent):
            resume("weir_end_from_trigger", {"state": event.task_instance_state.value, "xcoms": event.xcoms or {}})
        else:
            resume(request.next_method, {**serde.deserialize(request.next_kwargs or {}), "event": event.payload})
    except Exception as error:
        resume(
            TRIGGER_FAIL_REPR,
            {"error": TriggerFailureReason.TRIGGER_FAILURE.value, "traceback": traceback.format_exception(error)},
        )


def resume(method: str, arguments: dict[str, Any]) -> None:
    report(resume={"next_method": method, "next_kwargs": serde.serialize(arguments)})


async def supervise(trigger: Any, log: Any) -> Any:
    """Returns the first event, or None after the time-out."""
    event = asyncio.ensure_future(first_event(trigger))
    asyncio.get_running_loop().add_signal_handler(signal.SIGHUP, event.cancel)
    left = (trigger.timeout_after - datetime.now(UTC)).total_seconds() if trigger.timeout_after else None
    try:
        await asyncio.wait([event], timeout=left)
        if event.cancelled() and hasattr(trigger, "on_kill"):  # since Airflow 3.3
            await trigger.on_kill()
        return event.result() if event.done() else None
    finally:
        event.cancel()
        try:
            await trigger.cleanup()
        except Exception:
            log.exception("The cleanup of the trigger failed")


async def first_event(trigger: Any) -> Any:
    async for event in trigger.run():
        return event
    raise RuntimeError(f"the trigger {type(trigger).__name__} ended without an event")


def prepare(ti: Any) -> None:
    """Lets a task start or end in its trigger. It still passes through the task runner, which calls its callbacks."""
    BaseOperator.weir_start_from_trigger = start_from_trigger
    BaseOperator.weir_end_from_trigger = end_from_trigger
    server = ti._ti_context_from_server
    if not server.next_method and ti.task.start_from_trigger and ti.task.start_trigger_args:
        server.next_method = "weir_start_from_trigger"


def start_from_trigger(task: Any, context: Any) -> None:
    start = task.start_trigger_args
    arguments = {
        name: task.render_template(value, context) if name in task.template_fields else value
        for name, value in (start.trigger_kwargs or {}).items()
    }
    trigger = pkgutil.resolve_name(start.trigger_cls)(**arguments)
    task.defer(trigger=trigger, method_name=start.next_method, kwargs=start.next_kwargs, timeout=start.timeout)


def end_from_trigger(task: Any, context: Any, state: str, xcoms: dict[str, Any]) -> None:
    for key, value in xcoms.items():
        context["ti"].xcom_push(key, value)
    if state == "skipped":
        raise exceptions.AirflowSkipException("the trigger skipped the task")
    if state != "success":
        raise exceptions.AirflowException("the trigger failed the task")
