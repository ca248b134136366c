"""Prints the runs that a real Airflow schedules, for the test that compares them with Weir's.

    python3 timetables.py FILE < BACKFILLS    in an environment with apache-airflow 3

BACKFILLS is a JSON object with the first and the last logical date of a backfill for each DAG of FILE.
"""
from __future__ import annotations

import json
import logging
import os
import runpy
import sys
from datetime import datetime
from typing import Any

os.environ["AIRFLOW__LOGGING__LOGGING_LEVEL"] = "ERROR"

from airflow.serialization.serialized_objects import DagSerialization  # noqa: E402


def runs(dag: Any, first: str, last: str) -> dict[str, list[str]]:
    dag = DagSerialization.deserialize_dag(DagSerialization.serialize_dag(dag))
    catchup, info = [], None
    while info := dag.next_dagrun_info(last_automated_run_info=info):
        catchup.append(info.logical_date.isoformat())
    backfill = dag.iter_dagrun_infos_between(datetime.fromisoformat(first), datetime.fromisoformat(last))
    return {"catchup": catchup, "backfill": [info.logical_date.isoformat() for info in backfill]}


def main() -> None:
    logging.disable(logging.CRITICAL)
    backfills = json.load(sys.stdin)
    print("\n" + json.dumps({dag.dag_id: runs(dag, *backfills[dag.dag_id]) for dag in runpy.run_path(sys.argv[1])["dags"]}))


if __name__ == "__main__":
    main()
