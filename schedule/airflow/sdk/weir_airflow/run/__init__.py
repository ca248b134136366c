"""Runs tasks with the Airflow package. The Go package schedule/airflow/supervisor is the other side."""
