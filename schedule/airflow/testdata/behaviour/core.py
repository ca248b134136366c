"""Tasks append what they see to $OUT. core.txt has Airflow's lines, sorted, for the conf in the last line."""
import datetime as dt
import decimal
import os
import uuid
from zoneinfo import ZoneInfo

from airflow.providers.standard.operators.bash import BashOperator
from airflow.sdk import DAG, BaseOperator, TaskGroup, task


def say(*words):
    with open(os.environ["OUT"], "a") as f:
        f.write(" ".join(map(str, words)) + "\n")


def callback(context):
    ti = context["ti"]
    say("callback", ti.task_id, ti.map_index, getattr(ti.state, "value", ti.state), ti.task_id in ti.log_url)


class Hooked(BaseOperator):
    def pre_execute(self, context):
        self.calls = ["pre_execute"]

    def execute(self, context):
        self.calls.append("execute")
        return "/data/a.csv"

    def post_execute(self, context, result=None):
        say("hooks", self.calls, result)


with DAG("core", params={"table": "staging", "region": "eu", "limit": 1}) as dag:

    @task(params={"table": "orders", "region": "us"})
    def parameters(params, dag_run):
        from lib.taxes import TAX

        say("params", sorted(params.items()), "conf", sorted(dag_run.conf.items()), "module", TAX)

    @task
    def give():
        return {
            "plain": [dt.date(2026, 1, 2), decimal.Decimal("10.1"), (1, (2,)), {3}, frozenset([4]), {5: None}],
            "more": [dt.timedelta(days=1, milliseconds=5), uuid.UUID(int=1)],
            "at": dt.datetime(2026, 1, 2, 3, tzinfo=ZoneInfo("Europe/Berlin")),
        }

    @task
    def take(values):
        say("types", values["plain"], values["more"], (values["at"] + dt.timedelta(days=180)).isoformat())
        return (dt.date(2026, 1, 1), (1, 2))

    @task(on_success_callback=callback)
    def each(item, ti):
        say("item", ti.map_index, repr(item))

    parameters()
    each.expand(item=take(give()))
    hooked = Hooked(task_id="hooked")
    check = BashOperator(
        task_id="check", bash_command=f"echo text {hooked.output} >>$OUT; exit 1", on_failure_callback=callback)
    hooked >> check >> TaskGroup("empty") >> BashOperator(task_id="publish", bash_command="echo published >>$OUT")

if __name__ == "__main__":
    dag.test(run_conf={"file": "a.csv", "region": "eu"})
