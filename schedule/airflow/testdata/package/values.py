"""Tasks append what they see to $OUT. A test compares those lines with Airflow's own run of this file."""

import json
import pathlib
import sys

from airflow.sdk import DAG, BaseHook, Variable, task, task_group
from shared import say

with DAG("values") as dag:

    @task
    def give():
        return {"z": 1.0, "a": [2**63 - 1, -1e300, "<\u00e9\U0001f600\\u0024{secret:x}>"], "large": "y" * 3_000_000}

    @task(multiple_outputs=True)
    def many():
        return {f"k{i}": "v" * 1000 + str(i) for i in range(20)}

    @task(retries=1, retry_delay=0)
    def fails(ti):
        ti.xcom_push(f"try{ti.try_number}", ti.max_tries)
        raise ValueError("on purpose")

    @task(trigger_rule="all_done")
    def take(value, last, ti):
        say("value", len(value.pop("large")), ascii(value), last[-3:], ti.xcom_pull("many", key="absent"))
        say("failed task", [ti.xcom_pull("fails", key=key) for key in ("try1", "try2")])

    fails() >> take(give(), many()["k19"])

    @task
    def numbers():
        return [0, 1, 2, 3]

    @task
    def square(n):
        return None if n == 1 else n * n

    @task
    def describe(n):
        return f"<{n}>"

    @task_group
    def each(n):
        return describe(square(n))

    @task
    def gather(items, ti):
        say(
            "mapped",
            len(items),
            list(items),
            items[-1],
            items[1:],
            items[::-2],
            ti.xcom_pull("square", map_indexes=[3, 1]),
        )

    source = numbers()
    gather(square.expand(n=source))
    gather(each.expand(n=source))

    @task
    def settings():
        for name in json.loads(pathlib.Path(__file__).with_name("connections.json").read_text()):
            c = BaseHook.get_connection(name.lower())
            say(name, [c.conn_type, c.host, c.port, c.login, c.password, c.schema, c.extra_dejson])
        Variable.set("high water/mark", {"id": 5}, serialize_json=True)
        Variable.set("gone", "x")
        Variable.delete("gone")

    @task
    def variables():
        say(
            "variables",
            Variable.get("".join(["reg", "ion"]), "none"),
            Variable.get("high water/mark", deserialize_json=True),
            Variable.get("gone", "default"),
        )

    @task.external_python(python=sys.executable)
    def external(n):
        return n + 1

    settings() >> variables()
    task(say)("external", external(1))

if __name__ == "__main__":
    dag.test()
