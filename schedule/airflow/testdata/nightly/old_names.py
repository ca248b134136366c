"""Names of Airflow 2 that matter when a task runs."""
import os
from datetime import datetime

from airflow import DAG
from airflow.models import Variable
from airflow.operators.python_operator import PythonOperator
from airflow.providers.sqlite.operators.sqlite import SqliteOperator


def push(ti):
    ti.xcom_push("note", "pushed")
    Variable.set("position", 5)


def show(execution_date, prev_ds, ti):
    with open(os.environ["OUT"], "a") as f:
        print(execution_date.date(), prev_ds, ti.xcom_pull("query"), ti.xcom_pull(key="note"),
              Variable.get("position", default_var=0), file=f)


with DAG("old_names", schedule_interval="@daily", start_date=datetime(2026, 3, 1), end_date=datetime(2026, 3, 1)):
    query = SqliteOperator(task_id="query", sqlite_conn_id="shop", sql="select '{{ next_ds }}'")
    first = PythonOperator(task_id="push", python_callable=push, provide_context=True)
    query >> first >> PythonOperator(task_id="show", python_callable=show)
