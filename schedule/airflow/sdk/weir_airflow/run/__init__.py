"""Runs tasks with the Airflow package. The Go package node/supervisor is the other side."""
