"""Runs DAG files in real Airflow, and writes a line of JSON for each: oracle.py OUTPUT FILE...

Airflow's DagRun.update_state makes all decisions, and its task runner executes each task against its Execution API, as
in dag.test(). Unlike that, this loop never sleeps, and it honours max_active_tasks=1 and the priorities. The caller
sets AIRFLOW_HOME to an empty folder, and configures the folder of DAGs.
"""

import gc
import json
import logging
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from airflow import settings
from airflow.dag_processing.bundles.manager import DagBundlesManager
from airflow.dag_processing.dagbag import BundleDagBag, sync_bag_to_db
from airflow.models.serialized_dag import SerializedDagModel
from airflow.models.taskinstance import TaskInstance
from airflow.models.taskmap import TaskMap
from airflow.models.xcom import XComModel
from airflow.sdk import timezone
from airflow.sdk.definitions.dag import _run_task
from airflow.utils.db import initdb
from airflow.utils.state import DagRunState
from airflow.utils.types import DagRunTriggeredByType, DagRunType

BUNDLE = "dags-folder"


def check_in_fixed_order(ti: Any, dep_context: Any, session: Any) -> Iterator[Any]:
    """Airflow keeps its checks in a set whose order differs between processes, and the last that sets a state wins."""
    rank = {"MappedTaskUpstreamDep": 1, "NotPreviouslySkippedDep": 2}
    for dep in sorted(dep_context.deps | ti.task.deps, key=lambda d: rank.get(type(d).__name__, 0)):
        yield from (s for s in dep.get_dep_statuses(ti, dep_context=dep_context, session=session) if not s.passed)


def name_of(ti: Any) -> str:
    return f"{ti.task_id}[{ti.map_index}]"


def schedule(run: Any, session: Any) -> list[Any]:
    """Lets the scheduler work until no state changes, and returns all task instances."""
    before = None
    while True:
        session.expire_all()
        instances = run.get_task_instances(session=session)
        states = {name_of(ti): ti.state for ti in instances}
        if states == before or run.state != DagRunState.RUNNING:
            return instances
        before = states
        for ti in run.update_state(session=session)[0]:
            ti.try_number, ti.state = ti.try_number + 1, "scheduled"
        session.commit()


def execute(ti: Any, task: Any, session: Any) -> dict[str, Any]:
    """Runs a task instance, and returns what it has told the scheduler."""
    key = dict(dag_id=ti.dag_id, task_id=ti.task_id, map_index=ti.map_index)
    _run_task(ti=ti, task=task)
    step = {"instance": name_of(ti), "state": ti.state}
    xcoms = dict(session.query(XComModel.key, XComModel.value).filter_by(**key))
    if "return_value" in xcoms:
        step["returned"] = True
    if length := session.query(TaskMap).filter_by(**key).one_or_none():
        step["length"] = length.length
    if choice := xcoms.get("skipmixin_key"):
        step["skips"] = sorted(choice.get("skipped") or task.downstream_task_ids - set(choice["followed"]))
    return step


def run_file(path: Path) -> dict[str, Any]:
    bag = BundleDagBag(dag_folder=path, bundle_path=path.parent, bundle_name=BUNDLE)
    if bag.import_errors:
        raise ValueError(bag.import_errors)
    sync_bag_to_db(bag, BUNDLE, None)
    dag, now, session = bag.dags[path.stem], timezone.utcnow(), settings.Session()
    run = SerializedDagModel.get_dag(dag.dag_id).create_dagrun(
        run_id="random", logical_date=now, data_interval=(now, now), run_after=now, start_date=now, session=session,
        run_type=DagRunType.MANUAL, state=DagRunState.RUNNING, triggered_by=DagRunTriggeredByType.TEST,
    )
    session.commit()
    steps = []
    while True:
        instances = schedule(run, session)
        ready = [ti for ti in instances if ti.state == "scheduled"]
        if not ready:
            states = {name_of(ti): ti.state or "" for ti in instances}
            return {"name": dag.dag_id, "steps": steps, "states": states | {"run": run.state}}
        names = sorted(map(name_of, ready))
        first = max(ready, key=lambda ti: (ti.priority_weight, -ti.map_index))
        steps.append(execute(first, dag.task_dict[first.task_id], session) | {"ready": names})


def main(output: str, *files: str) -> None:
    TaskInstance.get_failed_dep_statuses = check_in_fixed_order
    initdb()
    logging.disable(logging.CRITICAL)
    DagBundlesManager().sync_bundles_to_db()
    with open(output, "w") as out:
        for file in files:
            print(json.dumps(run_file(Path(file))), file=out, flush=True)
            gc.collect()
            gc.freeze()


if __name__ == "__main__":
    main(*sys.argv[1:])
