"""Tasks append what they see to $OUT. providers.txt has the lines of Airflow's Spark and SQLite providers, sorted."""
import datetime as dt
import decimal
import json
import os

from airflow.providers.apache.spark.operators.spark_submit import SparkSubmitOperator
from airflow.providers.sqlite.hooks.sqlite import SqliteHook
from airflow.sdk import DAG, task

os.environ.update(
    AIRFLOW_CONN_LOCAL=json.dumps({"conn_type": "spark", "host": "local[2]"}),
    AIRFLOW_CONN_STANDALONE="spark://localhost:7077",
    AIRFLOW_CONN_YARN="spark://yarn?queue=etl&deploy-mode=client",
    AIRFLOW_CONN_WEIR="spark://weir",
    AIRFLOW_CONN_SHOP=json.dumps({"conn_type": "sqlite", "host": os.environ["OUT"] + ".db"}),
)
OPTIONS = """properties_file files py_files archives driver_class_path jars packages exclude_packages repositories
    executor_memory driver_memory proxy_user name java_class"""

with DAG("providers", params={"day": "monday"}) as dag:
    SparkSubmitOperator(task_id="default", application="/default.py")
    SparkSubmitOperator(task_id="standalone", application="/standalone.py", conn_id="standalone")
    SparkSubmitOperator(task_id="yarn", application="/yarn.py", conn_id="yarn", env_vars={"STAGE": "prod"})
    SparkSubmitOperator(
        task_id="options", application="/options.py", conn_id="local", application_args=["{{ params.day }}", "a; b"],
        conf={"spark.day": "{{ params.day }}"}, env_vars={"STAGE": "test"}, num_executors=1, total_executor_cores=2,
        executor_cores=3, verbose=True, **{name: name.upper() for name in OPTIONS.split()})
    SparkSubmitOperator(task_id="weir", application="/weir.py", conn_id="weir", application_args=["--env", "a"])
    fails = SparkSubmitOperator(task_id="fails", application="/fails.py", conn_id="local")
    fails >> SparkSubmitOperator(task_id="never", application="/never.py", conn_id="local")

    @task
    def insert():
        hook = SqliteHook(sqlite_conn_id="shop")
        hook.run("create table t(n int, v)")
        rows = [("it's", 1), (None, 2), (dt.datetime(2026, 1, 2), 3), (decimal.Decimal("1.50"), 4), (True, 5)]
        hook.insert_rows("t", iter(rows), target_fields=["v", "n"], commit_every=2)
        with open(os.environ["OUT"], "a") as f:
            f.write(f"{hook.get_records('select * from t order by n')}\n")

    insert()

if __name__ == "__main__":
    dag.test()
