"""Translates DAG files into the JSON of Go's schedule.DAG. Only main can be imported before Airflow is prepared."""
