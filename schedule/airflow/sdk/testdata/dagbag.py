"""Writes the graphs that a plain Airflow loads, for the tests that compare them with Weir's.

    python dagbag.py OUT FOLDER FILE...

OUT gets a JSON line for each file that loads: the upstream tasks by file, DAG and task. Nothing of Weir is used.
"""

import json
import os
import sys

from airflow.dag_processing.dagbag import DagBag
from airflow.sdk import DAG, task

out, folder, *files = sys.argv[1:]
sys.path += [os.path.join(folder, "dags"), folder, os.path.join(folder, "plugins")]
os.chdir(folder)
with DAG("imports_what_most_files_need", auto_register=False):
    task(lambda: None, task_id="a")()
open(out, "w").close()
for file in files:
    if child := os.fork():
        os.waitpid(child, 0)
        continue
    try:
        bag = DagBag(collect_dags=False)
        bag.process_file(os.path.join(folder, file), safe_mode=False)
        if bag.dags and not bag.import_errors:
            graphs = {name: {t.task_id: sorted(t.upstream_task_ids) for t in d.tasks} for name, d in bag.dags.items()}
            with open(out, "a") as lines:
                print(json.dumps({file: graphs}), file=lines)
    finally:
        os._exit(0)
os._exit(0)
