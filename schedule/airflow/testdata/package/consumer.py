"""Waits for the assets of a DAG in lifecycle.py."""

from airflow.sdk import DAG, Asset, task
from shared import say

with DAG("consumer", schedule=Asset("orders") & Asset("report")):

    @task(inlets=[Asset("orders")])
    def consumes(triggering_asset_events, inlet_events):
        event = triggering_asset_events[Asset("report")][0]
        say("assets", event.extra, event.source_dag_run.run_id, inlet_events[Asset("orders")][-1].extra)

    consumes()
