"""Calls the task API of Airflow 2. calls.txt has what `python calls.py` writes to $OUT with Airflow 2.11."""

import linecache
import os
from collections.abc import Sequence
from datetime import UTC, datetime

import airflow
from airflow import DAG, models
from airflow.decorators import task
from airflow.exceptions import AirflowSkipException
from airflow.hooks.base import BaseHook
from airflow.models import Connection, DagRun, TaskInstance, Variable
from airflow.operators.python import get_current_context

FIRST, SECOND = (datetime(2026, 3, day, tzinfo=UTC) for day in (1, 2))
weekly = DAG("weekly", schedule_interval="@weekly", start_date=FIRST)


def raises(kind, call):
    try:
        call()
    except kind:
        return True


def show(value):
    if isinstance(value, Sequence) and not isinstance(value, str):
        return "[" + ", ".join(map(show, value)) + "]"
    return value.isoformat() if isinstance(value, datetime) else str(value)


@task
def echo(value, ti=None):
    ti.xcom_push("null", None)
    return value


@task
def day(ds=None):
    return ds


@task
def stop(skip, ti=None):
    ti.xcom_push("progress", ti.task_id)
    raise AirflowSkipException() if skip else ValueError()


@task(trigger_rule="all_done")
def probe(ti=None, dag_run=None, dag=None, task=None, **context):
    if context["logical_date"] == FIRST:
        return "earlier"
    for call in (
        lambda: ti.xcom_pull("day"),
        lambda: ti.xcom_pull(["day"]),
        lambda: ti.xcom_pull([]),
        lambda: ti.xcom_pull("one"),
        lambda: ti.xcom_pull("three"),
        lambda: ti.xcom_pull("three", key="absent"),
        lambda: ti.xcom_pull("three", map_indexes=2),
        lambda: ti.xcom_pull("three", map_indexes=1, default="default"),
        lambda: ti.xcom_pull("three", map_indexes=[2, 1, 0, 9]),
        lambda: ti.xcom_pull("three", map_indexes=range(1, 5)),
        lambda: ti.xcom_pull("three", map_indexes=None),
        lambda: ti.xcom_pull(["three", "none", "day", "absent"], default="default"),
        lambda: ti.xcom_pull(("three", "day", "one"), map_indexes=0),
        lambda: ti.xcom_pull("none", default="default"),
        lambda: ti.xcom_pull("none", key="null", default="default"),
        lambda: ti.xcom_pull("day", key=None),
        lambda: ti.xcom_pull("day", map_indexes=0),
        lambda: len(ti.xcom_pull("large")),
        lambda: ti.xcom_pull(),
        lambda: ti.xcom_pull(key="progress"),
        lambda: ti.xcom_pull(["fails", "skips"], key="progress"),
        lambda: ti.xcom_pull("probe", include_prior_dates=True),
        lambda: ti.xcom_pull("day", dag_id="absent"),
        lambda: [ti.xcom_push("own", 1, execution_date=SECOND), ti.xcom_pull("probe", key="own")],
        lambda: [task.xcom_push(context={"ti": ti}, key="own", value=2), task.xcom_pull({"ti": ti}, key="own")],
        lambda: [ti.dag_id, ti.task_id, ti.map_index, ti.try_number, ti.max_tries, ti.end_date, ti.duration],
        lambda: [ti.state, ti.current_state()],
        lambda: [ti.execution_date, ti.logical_date, ti.get_dagrun().execution_date, ti.dag_run.conf],
        lambda: [isinstance(ti.hostname, str), bool(ti.log_url), ti.log.info("logged")],
        lambda: [ti.operator, ti.operator_name, ti.pool, ti.pool_slots, ti.task_display_name, ti.test_mode],
        lambda: [ti.key.task_id, ti.prev_attempted_tries, ti.next_try_number, bool(ti.is_eligible_to_retry())],
        lambda: ti.get_template_context()["ds"],
        lambda: [ti.previous_ti.state, ti.previous_ti_success.execution_date, ti.get_previous_ti().xcom_pull("day")],
        lambda: [ti.get_previous_execution_date(), ti.get_previous_start_date() < ti.start_date],
        lambda: [ti.get_previous_dagrun().execution_date, ti.get_previous_dagrun("failed")],
        lambda: ti.set_state("running"),
        lambda: ti.refresh_from_db(),
        lambda: ti.job_id,
        lambda: TaskInstance(task, execution_date=FIRST).current_state(),
        lambda: [dag_run.state, dag_run.get_state(), dag_run.run_type, dag_run.is_backfill],
        lambda: sorted((t.task_id, t.map_index, t.state) for t in dag_run.get_task_instances()),
        lambda: sorted(t.task_id for t in dag_run.get_task_instances(state=["failed", "skipped"])),
        lambda: [dag_run.get_task_instance("day").duration >= 0, dag_run.get_task_instance("absent")],
        lambda: "fails" in dag_run.get_task_instance("fails").log_url,
        lambda: dag_run.get_task_instance("three", map_index=1).current_state(),
        lambda: dag_run.get_previous_dagrun(dag_run, "success").execution_date,
        lambda: dag_run.set_state("running"),
        lambda: dag_run.id,
        lambda: [(run.execution_date, run.state) for run in DagRun.find(dag_id="calls")],
        lambda: DagRun.find("calls", execution_date=FIRST)[0].get_task_instance("fails").state,
        lambda: DagRun.find("calls", state="success", execution_start_date=SECOND),
        lambda: len(DagRun.find(state="running")),
        lambda: [dag.schedule_interval, len(dag.task_ids), dag.get_task("day").upstream_task_ids],
        lambda: sorted(t.task_id for t in dag.tasks),
        lambda: [dag.get_dagrun(FIRST).state, dag.get_last_dagrun(include_externally_triggered=True).state],
        lambda: [dag.get_active_runs(), dag.latest_execution_date, bool(dag.get_is_paused()), dag.is_subdag],
        lambda: [weekly.previous_schedule(SECOND), weekly.following_schedule(SECOND)],
        lambda: len(dag.clear(task_ids=["absent"], dry_run=True)),
        lambda: len(task.get_task_instances(FIRST, SECOND)),
        lambda: [context["ds"], context["execution_date"], context["yesterday_ds"], get_current_context()["ts"]],
        lambda: [context["tomorrow_ds_nodash"], context["test_mode"], len(context["triggering_dataset_events"])],
        lambda: context["prev_execution_date_success"].day,
        lambda: context["conf"].get("core", "default_timezone"),
        lambda: context["expanded_ti_count"],
        lambda: task.render_template("{{ macros.ds_add(ds, 1) }} {{ var.value.region }}", context),
        lambda: task.render_template("{{ ti.pid > 0 }}", {"ti": ti}),
        lambda: [Variable.get("region"), Variable.get("absent", 1), Variable.get("absent", default_var=None)],
        lambda: raises(KeyError, lambda: Variable.get("absent")),
        lambda: [Variable.set("n", 1), Variable.update("n", "2"), Variable.setdefault("n", 3), Variable.delete("n")],
        lambda: [BaseHook.get_connection("shop").extra_dejson, Connection.get_connection_from_secrets("shop").host],
        lambda: [BaseHook.get_connection("shop").get_password(), BaseHook.get_connection("shop").get_extra()],
        lambda: models.XCom.get_one(key="return_value", dag_id="calls", task_id="day", run_id=ti.run_id),
        lambda: models.XCom.get_one(execution_date=FIRST, task_id="day"),
        lambda: models.XCom.get_many(run_id=ti.run_id, task_ids="day").count(),
        lambda: models.DagModel.get_dagmodel("absent"),
        lambda: airflow.settings.Session().query(DagRun).count(),
    ):
        try:
            result = show(call())
        except Exception as error:
            result = f"failed: {error!r}".replace("\n", " ")
        with open(os.environ["OUT"], "a") as out:
            print(linecache.getline(__file__, call.__code__.co_firstlineno).strip(), "=>", result, file=out)


with DAG("calls", schedule_interval=None, start_date=FIRST) as calls:
    (
        [
            echo.override(task_id="one").expand(value=["only"]),
            echo.override(task_id="three").expand(value=["first", None, "third"]),
            echo.override(task_id="none")(None),
            echo.override(task_id="large")("x" * 5000),
        ]
        >> stop.override(task_id="fails")(False)
        >> stop.override(task_id="skips", trigger_rule="all_done")(True)
        >> day.override(trigger_rule="all_done")()
        >> probe()
    )

if __name__ == "__main__":
    __import__("airflow.providers.fab.auth_manager.models")  # the table of users, to which task instances refer
    # DAG.test leaves out the step in which a worker marks a task as running.
    run_task = TaskInstance._run_raw_task
    TaskInstance._run_raw_task = lambda ti, **kw: [ti.set_state("running", kw["session"]), run_task(ti, **kw)][1]
    for date in (FIRST, SECOND):
        calls.test(execution_date=date)
