"""The classic nightly pipeline, as it was written for Airflow 2."""
import os

from airflow import DAG
from airflow.operators.bash import BashOperator
from airflow.operators.dummy import DummyOperator
from airflow.operators.python import PythonOperator
from airflow.providers.apache.spark.operators.spark_submit import SparkSubmitOperator

SCRIPTS = os.environ["SCRIPTS"]


def validate():
    assert os.listdir(os.path.join(os.environ["TABLE"], "_delta_log"))


with DAG("nightly_pipeline", schedule_interval="0 2 * * *") as dag:
    start = DummyOperator(task_id="start")
    clean = SparkSubmitOperator(task_id="clean", application=f"{SCRIPTS}/append.py", conn_id="spark_default")
    check = PythonOperator(task_id="validate", python_callable=validate)
    score = BashOperator(task_id="score", bash_command=f"python3 {SCRIPTS}/score.py {{{{ ds }}}}")
    publish = SparkSubmitOperator(task_id="publish", application=f"{SCRIPTS}/append.py")
    start >> clean >> check >> score >> publish
