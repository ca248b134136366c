"""When rules are due in 2022 by croniter and Airflow 3, which know nothing of Weir.

    pip install croniter apache-airflow
    python3 reference.py >year.tsv         what the tests of package calendar compare with
    python3 reference.py airflow           how Airflow's own timetables differ from that

croniter says which times of the day a rule names, on a clock that nobody moves. Python's zoneinfo
says which instants those are. Where a clock moves, `due` below does as the package's doc promises.

Airflow is equal on all days but those: the second command prints its instants that are not ours,
and ours that are not its own, and fails if one is more than a day from a move of the clock.
2022 has moves by half an hour, at midnight, backwards in summer, and some that were called off.
"""
from __future__ import annotations

import datetime as dt
import sys
import zlib
from collections.abc import Iterator
from zoneinfo import ZoneInfo

import croniter

START, END = dt.datetime(2022, 1, 1), dt.datetime(2023, 1, 1)
SECOND = dt.timedelta(seconds=1)

RULES = [
    "30 2 * * *", "0 0 * * *", "*/15 * * * *", "0 * * * *", "0 */6 * * *", "0,30 1-3 * * *", "15 3 * * MON-FRI", "0 0 1 * *",
    "30 1 1,15 * 5", "59 23 L * *", "0 2 * * 7", "0 12 * * 5#2", "0 12 * * L5", "7 4-23/5 */2 JAN,MAR-MAY *", "45 23 28-31 2,10 *",
]
ZONES = """UTC Africa/Cairo Africa/Casablanca Africa/Johannesburg Africa/Lagos America/Anchorage America/Asuncion America/Bogota
America/Chicago America/Denver America/Halifax America/Havana America/Los_Angeles America/Mexico_City America/New_York America/Nuuk
America/Santiago America/Sao_Paulo America/St_Johns Asia/Amman Asia/Beirut Asia/Damascus Asia/Dubai Asia/Gaza Asia/Jerusalem
Asia/Kathmandu Asia/Kolkata Asia/Shanghai Asia/Tehran Asia/Tokyo Atlantic/Azores Australia/Adelaide Australia/Lord_Howe
Australia/Sydney Europe/Berlin Europe/Chisinau Europe/Dublin Europe/London Pacific/Auckland Pacific/Chatham""".split()


def utc(shown: dt.datetime, zone: ZoneInfo, fold: int) -> dt.datetime:
    return shown.replace(tzinfo=zone, fold=fold).astimezone(dt.timezone.utc)


def due(shown: dt.datetime, zone: ZoneInfo, once: bool) -> Iterator[dt.datetime]:
    """The instants of a time that a rule names: once, or as often as the clock shows it."""
    first, second = utc(shown, zone, 0), utc(shown, zone, 1)
    if first <= second:
        yield first
        if first < second and not once:
            yield second
    elif once:  # the clock was put forward past it, somewhere between the two
        before = second
        offset = before.astimezone(zone).utcoffset()
        while first - before > SECOND:
            middle = before + (first - before) // 2 // SECOND * SECOND
            if middle.astimezone(zone).utcoffset() == offset:
                before = middle
            else:
                first = middle
        yield first


def year(rule: str, zone: ZoneInfo) -> list[dt.datetime]:
    """All instants of 2022, in the zone's time, at which the rule is due."""
    once = rule.split()[1] != "*"
    found: set[dt.datetime] = set()
    for shown in shown_times(rule):
        found.update(due(shown, zone, once))
    return sorted(found)


def shown_times(rule: str, cache: dict[str, list[dt.datetime]] = {}) -> list[dt.datetime]:
    if rule not in cache:
        times = cache[rule] = []
        ticks = croniter.croniter(rule, START - SECOND)
        while (at := ticks.get_next(dt.datetime)) < END:
            times.append(at)
    return cache[rule]


def checksum(instants: list[dt.datetime]) -> str:
    return "%08x" % zlib.crc32("".join("%d\n" % t.timestamp() for t in instants).encode())


def by_airflow(rule: str, zone: str) -> set[dt.datetime]:
    import pendulum
    from airflow.timetables.base import TimeRestriction
    from airflow.timetables.trigger import CronTriggerTimetable

    table = CronTriggerTimetable(rule, timezone=zone)
    at = pendulum.instance(utc(START, ZoneInfo(zone), 0))
    end = utc(END, ZoneInfo(zone), 0)
    found: set[dt.datetime] = set()
    while True:
        run = table.next_dagrun_info(last_automated_data_interval=None, restriction=TimeRestriction(at, None, True))
        assert run is not None and run.logical_date is not None
        if run.logical_date >= end:
            return found
        found.add(dt.datetime.fromtimestamp(run.logical_date.timestamp(), dt.timezone.utc))
        at = run.logical_date.add(microseconds=1)


def compare() -> int:
    far = 0
    for rule in RULES:
        for name in ZONES if rule != "*/15 * * * *" else ZONES[::8]:
            zone = ZoneInfo(name)
            ours, theirs = set(year(rule, zone)), by_airflow(rule, name)
            for sign, at in sorted([("+", t) for t in theirs - ours] + [("-", t) for t in ours - theirs], key=lambda x: x[1]):
                day = dt.timedelta(days=1)
                moved = (at - day).astimezone(zone).utcoffset() != (at + day).astimezone(zone).utcoffset()
                far += not moved
                print(name, rule, sign, at.astimezone(zone), "" if moved else "no clock was moved", sep="\t")
    return 1 if far else 0


if __name__ == "__main__":
    if sys.argv[1:] == ["airflow"]:
        sys.exit(compare())
    print("zone", *RULES, sep="\t")
    for name in ZONES:
        print(name, *(checksum(year(rule, ZoneInfo(name))) for rule in RULES), sep="\t")
