"""Translates a timetable into a schedule.Schedule.

The scheduler computes cron expressions and fixed intervals itself. Any other timetable is asked for its runs here.
"""

from __future__ import annotations

import re
import time
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta, timezone
from typing import Any

from airflow.sdk.timezone import coerce_datetime
from airflow.serialization.encoders import coerce_to_core_timetable, encode_timezone
from airflow.timetables.base import TimeRestriction
from airflow.timetables.events import EventsTimetable
from croniter import CroniterBadDateError, croniter

from . import assets
from .findings import Findings, Refused, nanoseconds

MAX_LISTED = 10_000  # schedule.MaxListedRuns
YEARS_LISTED = 5  # after the current one
MIN_DAYS_LISTED = 90
PATIENCE = 5  # seconds, after which a slow timetable is only asked for the minimum


def instant(at: datetime | None) -> str:
    return coerce_datetime(at).in_timezone("UTC").isoformat() if at else ""


def bounds(dag: Any) -> tuple[Any, Any]:
    """Returns the first and the last logical date, or None for either. The dates of tasks count too."""
    starts = [coerce_datetime(owner.start_date) for owner in (dag, *dag.tasks) if owner.start_date]
    ends = [task.end_date for task in dag.tasks]
    return min(starts, default=None), coerce_datetime(dag.end_date or (max(ends) if all(ends) else None))


def _kind(timetable: Any) -> str:
    """Returns the name of one of Airflow's own timetables, and "" for any other, including their subclasses."""
    own = type(timetable).__module__.startswith(("airflow.timetables.", "airflow.sdk."))
    return type(timetable).__name__ if own else ""


def translate(dag: Any, notes: Findings) -> dict[str, Any]:
    timetable = dag.timetable
    fields: dict[str, Any] = {"timetable": "trigger"}
    if _kind(timetable) in ("AssetTriggeredTimetable", "AssetOrTimeSchedule"):
        fields["assets"] = assets.condition(timetable.asset_condition)
        timetable = getattr(timetable, "timetable", None)
    if timetable is None or _kind(timetable) == "NullTimetable":
        return fields
    name, bases = type(timetable).__name__, [base.__name__ for base in type(timetable).__mro__]
    if getattr(timetable, "partitioned", False) or any("Partition" in base for base in bases):
        raise Refused(f"{name} is not supported, because runs have no partitions: use a cron or an asset schedule")
    if "AssetTriggeredTimetable" in bases:
        raise Refused(f"the custom asset timetable {name} is not supported: use AssetOrTimeSchedule")
    start, end = bounds(dag)
    fields.update(start=instant(start), end=instant(end))
    if _kind(timetable) in ("OnceTimetable", "ContinuousTimetable"):
        return {**fields, "once" if name == "OnceTimetable" else "continuous": True}
    if dag.catchup and not start:
        notes.add("catchup has no effect without a start_date")
    fields["catchup"] = bool(dag.catchup and start)
    if _kind(timetable) == "EventsTimetable":  # Airflow's own conversion of the SDK's class fails
        dates = [coerce_datetime(date) for date in timetable.event_dates]
        timetable = EventsTimetable(dates, timetable.restrict_to_events)
    timetable = coerce_to_core_timetable(timetable)
    try:
        rule = _periodic(timetable) or _listed(timetable, TimeRestriction(start, end, fields["catchup"]), notes)
    except CroniterBadDateError:
        notes.add(f"no day matches the schedule {timetable.summary}")
        return fields
    return fields | rule


def _periodic(timetable: Any) -> dict[str, Any] | None:
    """Returns the fields of a timetable that the scheduler can compute, and None for others."""
    kind = _kind(timetable)
    if not re.fullmatch("(MultipleCron|Cron|Delta)(Trigger|DataInterval)Timetable", kind):
        return None
    parts = getattr(timetable, "_timetables", [timetable])
    interval = _fixed(getattr(parts[0], "_interval", timedelta()))
    if interval is None or interval < timedelta():
        return None
    details: dict[str, Any] = {"interval_ns": nanoseconds(interval)}
    fields = {"timetable": "interval" if "DataInterval" in kind else "trigger", "airflow": details}
    if kind.startswith("Delta"):
        delta = _fixed(timetable._delta)
        return {**fields, "when": _every(delta)} if delta else None
    details["crons"] = [_cron(part._expression) for part in parts]
    if not all(details["crons"]):
        return None
    immediately = getattr(parts[0], "_run_immediately", False)
    if immediately is True:
        details["run_immediately"] = True
    elif immediately is not False:
        details["run_within_ns"] = max(1, nanoseconds(immediately))
    return {**fields, "when": timetable.summary, "zone": _zone(parts[0]._timezone)}


def _fixed(delta: Any) -> timedelta | None:
    """Returns the length of a timedelta or a relativedelta, or None if that depends on the date."""
    if isinstance(delta, timedelta):
        return delta
    units = {unit: getattr(delta, unit) for unit in ("days", "hours", "minutes", "seconds", "microseconds")}
    return timedelta(**units) if delta == type(delta)(**units) else None


def _every(delta: timedelta) -> str:
    for unit, seconds in (("h", 3600), ("m", 60), ("s", 1)):
        if delta.total_seconds() % seconds == 0:
            return f"every {int(delta.total_seconds()) // seconds}{unit}"
    raise Refused(f"the schedule {delta} is not supported: use a whole number of seconds")


def _zone(zone: Any) -> str:
    name = encode_timezone(zone)
    if isinstance(name, int):
        return str(timezone(timedelta(seconds=name))).removeprefix("UTC")
    return "" if name.upper() == "UTC" else name


def _cron(expression: str) -> str:
    """Spells out the values of each field, so that only croniter interprets its dialect. Returns "" if it cannot."""
    if re.search(r"(?i)(^|\s)r\b", expression):
        raise Refused(f"the random field of the schedule {expression} is not supported: choose a value")
    cron = croniter(expression, datetime(2000, 1, 1))
    cron.get_next()  # raises if no day matches
    fields = [",".join(map(str, values)) for values in cron.expanded]
    if len(fields) != 5 or re.search(r"(?i)w(?!e)", expression):
        return ""
    if weeks := cron.nth_weekday_of_month:
        if fields[2] != "*" or "*" in weeks:
            return ""
        fields[4] = ",".join(sorted(f"{day}L" if n == "l" else f"{day}#{n}" for day in weeks for n in weeks[day]))
    return " ".join(fields)


def _runs(timetable: Any, restriction: Any) -> Iterator[Any]:
    last = None
    while run := timetable.next_dagrun_info_v2(last_dagrun_info=last, restriction=restriction):
        if not run.data_interval or last and run.run_after.timestamp() < last.run_after.timestamp() + 1:
            raise Refused(f"each run of {type(timetable).__name__} needs a data interval and a later run_after")
        yield (last := run)


def _listed(timetable: Any, restriction: Any, notes: Findings) -> dict[str, Any]:
    """Asks a timetable for its coming runs and, for backfills, its past ones."""
    name = type(timetable).__name__
    if getattr(timetable, "restrict_to_events", False):
        raise Refused("restrict_to_events is not supported: remove it, and give manual runs the day of an event")
    if next(_runs(timetable, restriction), None) != next(_runs(timetable, restriction), None):
        raise Refused(f"the runs of {name} change each time it is asked: use a cron expression, or catchup=True")
    runs, unlisted = _coming(timetable, restriction)
    if unlisted:
        notes.add(f"the runs of {name} are computed in advance: submit the DAG again before {unlisted:%F}")
    elif not _kind(timetable):
        notes.add(f"the runs of {name} are computed in advance: it has {len(runs)}")
    first = runs[0].run_after if runs else datetime.now(UTC)
    past = [] if restriction.catchup else _past(timetable, restriction, first, MAX_LISTED - len(runs))
    if not runs and not past:
        return {}
    details = {
        "runs": [[int(at.timestamp()) for at in (run.run_after, *run.data_interval)] for run in (past or []) + runs],
        "past_runs": len(past or []),
        "backfill_by_due": any("Trigger" in base.__name__ for base in type(timetable).__mro__),
    }
    start = first if past is None else restriction.earliest  # the scheduler refuses an earlier backfill
    warning = f" (submit again before {unlisted:%F})" if unlisted else ""  # every list of DAGs shows it
    return {"when": (timetable.summary or name) + warning, "start": instant(start), "airflow": details}


def _coming(timetable: Any, restriction: Any) -> tuple[list[Any], datetime | None]:
    """Returns the runs to schedule, and when the first one is due that is not among them."""
    now, deadline = datetime.now(UTC), time.monotonic() + PATIENCE
    runs: list[Any] = []
    for run in _runs(timetable, restriction):
        enough, full = run.run_after > now + timedelta(days=MIN_DAYS_LISTED), len(runs) == MAX_LISTED
        if full and not enough:
            raise Refused(
                f"{type(timetable).__name__} has more than {MAX_LISTED} runs until {MIN_DAYS_LISTED} days from now, "
                "and Weir must list them in advance: use a cron expression of five fields or a timedelta"
            )
        if full or run.run_after.year > now.year + YEARS_LISTED or enough and time.monotonic() > deadline:
            return runs, run.run_after
        runs.append(run)
    return runs, None


def _past(timetable: Any, restriction: Any, before: datetime, most: int) -> list[Any] | None:
    """Returns the runs that a catch-up would have made, or None if they are too many or take too long."""
    deadline = time.monotonic() + PATIENCE
    runs: list[Any] = []
    for run in _runs(timetable, TimeRestriction(restriction.earliest, restriction.latest, True)):
        if run.run_after >= before:
            break
        if len(runs) == most or time.monotonic() > deadline:
            return None
        runs.append(run)
    return runs
