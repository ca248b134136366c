"""Writes the runs that a plain Airflow schedules, for the test that compares them with Weir's.

    python timetables.py OUT FILE

Each DAG of FILE has the params from and to, the days of a backfill, and submitted. Its scheduler starts at submitted
and is never late. A run is when it is due, and the start and the end of its data interval.
"""

import json
import runpy
import sys
from types import SimpleNamespace

import pendulum
from airflow.serialization.serialized_objects import DagSerialization
from airflow.timetables import interval, trigger

MOST = 60

now = None
interval.utcnow = trigger.utcnow = lambda: now
trigger.time = SimpleNamespace(time=lambda: now.timestamp())


def times(info):
    return [int(at.timestamp()) for at in (info.run_after, *info.data_interval)]


found = {}
for dag in runpy.run_path(sys.argv[2])["dags"]:
    now, first, last = (pendulum.parse(dag.params[name]) for name in ("submitted", "from", "to"))
    dag = DagSerialization.deserialize_dag(DagSerialization.serialize_dag(dag))
    scheduled, info = [], None
    while len(scheduled) < MOST and (info := dag.next_dagrun_info(last_automated_run_info=info)):
        scheduled.append(times(info))
        now = max(now, info.run_after)
    backfill = [times(info) for info in dag.iter_dagrun_infos_between(first, last.end_of("day"))]
    found[dag.dag_id] = {"scheduled": scheduled, "backfill": backfill}
with open(sys.argv[1], "w") as out:
    json.dump(found, out)
