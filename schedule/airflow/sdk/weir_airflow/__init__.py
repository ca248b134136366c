"""Parses and runs DAGs for Weir with the installed Airflow package."""
