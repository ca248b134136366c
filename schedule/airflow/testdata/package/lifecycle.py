"""DAGs that need a scheduler and a supervisor, which Airflow's dag.test() does not have."""

import datetime as dt
import os
import signal
import sys
import time

from airflow.providers.standard.operators.bash import BashOperator
from airflow.providers.standard.operators.trigger_dagrun import TriggerDagRunOperator
from airflow.providers.standard.sensors.external_task import ExternalTaskSensor
from airflow.sdk import DAG, Asset, AssetAlias, BaseHook, BaseOperator, Param, Variable, task
from airflow.triggers.base import StartTriggerArgs
from shared import Scripted, say


def failed(context):
    say("failed", context["ti"].task_id, type(context["exception"]).__name__)


class Defers(BaseOperator):
    def __init__(self, action, timeout=None, **kwargs):
        super().__init__(task_id=action, **kwargs)
        self.action, self.timeout = action, timeout

    def execute(self, context):
        self.defer(trigger=Scripted(self.action), method_name="done", timeout=self.timeout)

    def done(self, context, event):
        say("resumed", self.task_id, event, context["ti"].try_number)


class Twice(BaseOperator):
    def execute(self, context):
        context["ti"].xcom_push("before", "x" * 50_000)
        self.defer(trigger=Scripted("fire", {"n": 1}), method_name="again", kwargs={"day": dt.date(2026, 1, 2)})

    def again(self, context, event, day):
        self.defer(trigger=Scripted("fire", event["n"] + 1), method_name="done", kwargs={"day": day})

    def done(self, context, event, day):
        say("resumed", event, repr(day), len(context["ti"].xcom_pull(self.task_id, key="before")))


class Starts(Defers):
    start_from_trigger = True
    start_trigger_args = StartTriggerArgs("shared.Scripted", "done", {"action": "fire", "payload": "from the trigger"})


with DAG(
    "failures",
    default_args={"on_failure_callback": failed},
    on_failure_callback=lambda context: say("run failed", context["reason"], context["dag_run"].dag_id),
):
    task(lambda: os.kill(os.getpid(), signal.SIGKILL), task_id="killed")()
    task(lambda: os._exit(0), task_id="exits")()
    task(lambda: time.sleep(600), task_id="slow", execution_timeout=dt.timedelta(milliseconds=100))()
    task(lambda: Variable.get("unreadable", "default"), task_id="unreadable")()
    task(lambda: BaseHook.get_connection("malformed"), task_id="malformed")()
    task(lambda: Variable.set("region", "us"), task_id="shadowed")()
    Defers(action="raise")
    Defers(action="hang", timeout=dt.timedelta(milliseconds=100))

with DAG(
    "invalid",
    params={"n": Param(1, type="integer", minimum=1)},
    on_failure_callback=lambda context: say("run failed", context["ti"].state.value),
):
    task(say, on_failure_callback=failed)("never")

with DAG("waits"):
    Defers(action="wait")
    Starts(action="starts")
    Twice(task_id="twice")
    task(say)("ended with", Defers(action="end").output)

    @task.sensor(mode="reschedule", poke_interval=0.05)
    def pokes(ti, task_reschedule_count):
        say("poke", task_reschedule_count, ti.try_number)
        return task_reschedule_count == 1

    pokes()

with DAG("secrets"):

    @task
    def prints():
        c = BaseHook.get_connection("shop")
        print(
            "printed",
            c.host,
            c.password,
            c.extra_dejson["token"],
            Variable.get("api_key"),
            Variable.get("bucket"),
            Variable.get("region"),
        )
        return [c.password, Variable.get("api_key")]

    @task.external_python(python=sys.executable)
    def subprocess():
        from airflow.sdk import Variable

        return Variable.get("bucket")

    task(say)(prints(), subprocess())


class Cancellable(BashOperator):
    def on_kill(self):  # leaves the shell, which has a session of its own, to the supervisor
        say("on_kill")


with DAG("cancelled"):
    Cancellable(task_id="sleeps", bash_command='sleep 600 & echo $! >"$OUT.pid"; echo sleeping >>"$OUT"; wait')

with DAG("parent"):
    same = {
        "trigger_dag_id": "child",
        "trigger_run_id": "from_parent",
        "logical_date": "{{ logical_date }}",
        "poke_interval": 0.1,
    }
    start = TriggerDagRunOperator(
        task_id="start", conf={"n": 1.0, "list": [None]}, wait_for_completion=True, deferrable=True, **same
    )
    start >> TriggerDagRunOperator(
        task_id="again", skip_when_already_exists=True, on_skipped_callback=lambda _: say("exists"), **same
    )

    @task
    def reads(ti):
        say("child gave", ti.xcom_pull("produces", dag_id="child", run_id="from_parent"))

    senses = ExternalTaskSensor(
        task_id="senses", external_dag_id="child", external_task_id="produces", mode="reschedule", poke_interval=0.2
    )
    senses >> reads()

with DAG("child"):

    @task(outlets=[Asset("orders"), AssetAlias("exports")])
    def produces(dag_run, outlet_events):
        outlet_events[Asset("orders")].extra = {"rows": 3}
        outlet_events[AssetAlias("exports")].add(Asset("report"), extra={"pages": 2})
        return dag_run.conf

    produces()

with DAG("history", params={"limit": 1}):

    @task
    def remembers(ti, ds, params, prev_data_interval_end_success):
        before = ti.xcom_pull("remembers", include_prior_dates=True, map_indexes=-1)
        run, instance = ti.get_previous_dagrun(), ti.get_previous_ti()
        say(
            ds,
            repr(params["limit"]),
            before,
            str(prev_data_interval_end_success)[:10],
            run and run.state.value,
            instance and instance.state,
        )
        return ds

    remembers()

with DAG("state"):  # since Airflow 3.3

    @task(retries=1, retry_delay=0, outlets=[Asset("cursor")])
    def resumes(ti, **context):
        stores = context["task_state_store"], context["asset_state_store"][Asset("cursor")]
        say("try", ti.try_number, [store.get("position") for store in stores])
        for store in stores:
            store.set("position", 5)
        assert ti.try_number == 2
        stores[0].delete("position")
        stores[1].clear()
        say("removed", [store.get("position") for store in stores])

    resumes()
