"""A DAG with two Spark tasks. The connection spark_default decides whether Spark or Weir runs them."""

import os

from airflow.providers.apache.spark.operators.spark_submit import SparkSubmitOperator
from airflow.providers.standard.operators.bash import BashOperator
from airflow.sdk import DAG

HERE = os.environ.get("WEIR_DAG_FOLDER", os.path.dirname(__file__))
LAKE = os.environ.get("WEIR_LAKE", "")

with DAG("nightly", schedule="0 2 * * *"):
    clean = SparkSubmitOperator(
        task_id="clean", application=f"{HERE}/append.py", application_args=[LAKE, HERE + "/orders/{{ ds }}.jsonl"]
    )
    publish = SparkSubmitOperator(task_id="publish", application=f"{HERE}/revenue.py", application_args=[LAKE])
    report = BashOperator(task_id="report", bash_command="weir sql 'select * from gold.revenue'")
    clean >> publish >> report
