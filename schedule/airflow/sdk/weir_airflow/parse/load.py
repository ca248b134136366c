"""Loads a file with Airflow's DagBag and makes its report."""

from __future__ import annotations

import os
import re
import sys
import traceback
from pathlib import Path
from typing import Any

from airflow.dag_processing.dagbag import DagBag
from airflow.sdk import DAG, Asset, Connection, task
from airflow.sdk._shared.secrets_masker import redact
from airflow.sdk.api.datamodels._generated import DagRun
from airflow.sdk.configuration import conf
from airflow.sdk.definitions.context import KNOWN_CONTEXT_KEYS
from airflow.sdk.execution_time.task_runner import RuntimeTaskInstance

from .. import environment
from ..legacy import context, models, usage
from . import calls
from .dags import translate
from .findings import Findings, some
from .lookups import Lookups

FRAME = re.compile(r'^  File "(.+)", line (\d+).*\n(?:    .*\n)*', re.MULTILINE)
OLD_DATES = "|".join(context.DATES)
OLD_CONTEXT = re.compile(rf"""\{{\{{[^{{}}]{{0,200}}?\b({OLD_DATES})\b|(?:\[|\.get\()['"]({OLD_DATES})['"]""")


class Loader:
    """Is set up once. Each call of report needs a forked copy of the process."""

    def __init__(self, folder: str, secrets: str, airflow2: bool) -> None:
        self.timeout: float = conf.getfloat("dag_processor", "dag_file_processor_timeout")
        self._folder = os.path.join(folder, "")
        self._airflow2 = airflow2
        self._version = environment.version()
        self._places: dict[tuple[str, str], str] = {}  # file:line by DAG and task; the task "" is the DAG itself
        self._lookups = Lookups(secrets)
        self._lookups.install()
        os.environ["AIRFLOW__CORE__DAGBAG_IMPORT_ERROR_TRACEBACKS"] = "True"
        os.environ["AIRFLOW__CORE__DAGBAG_IMPORT_ERROR_TRACEBACK_DEPTH"] = "1000"
        # Airflow discovers its providers at the first use of these, which would otherwise happen in every child.
        with DAG("preload", schedule=Asset("file:///preload"), auto_register=False):
            task(lambda: None, task_id="preload")()
        self._record_places()

    def _record_places(self) -> None:
        init, add_task = DAG.__init__, DAG.add_task

        def record(dag: Any, task_id: str) -> None:
            for frame, line in traceback.walk_stack(sys._getframe()):
                if place := self._place(frame.f_code.co_filename, line):
                    self._places.setdefault((dag.dag_id, task_id), place)
                    return

        def recording_init(dag: Any, *args: Any, **arguments: Any) -> None:
            init(dag, *args, **arguments)
            dag.fileloc = sys._getframe(1).f_code.co_filename
            record(dag, "")

        def recording_add_task(dag: Any, task: Any) -> None:
            add_task(dag, task)
            record(dag, task.task_id)

        vars(recording_init)["__wrapped__"] = init  # DAG factories inspect the signature
        DAG.__init__, DAG.add_task = recording_init, recording_add_task

    def _place(self, path: str, line: int) -> str:
        """Returns file:line, or "" if the file is not the user's."""
        name = path.removeprefix(self._folder)
        return f"{name}:{line}" if name != path and "site-packages" not in name else ""

    def report(self, file: str) -> dict[str, Any]:
        translated: list[dict[str, Any]] = []
        notes: list[str] = []
        warnings: list[str] = []
        try:
            os.chdir(self._folder)
            source = Path(file).read_text(encoding="utf-8", errors="replace")
            dags, errors = self._load(file)
            for dag in dags:
                if not dag.tasks:
                    notes.append(f"DAG {dag.dag_id} has no tasks and is left out")
                    continue
                noted, refused = Findings(), Findings()
                translated.append({**translate(dag, self._lookups, noted, refused), "sdk": {"version": self._version}})
                notes += [f"DAG {dag.dag_id}: {text}" for _, text in noted.lines()]
                for task_id, text in refused.lines():
                    errors.append(f"{self._places.get((dag.dag_id, task_id), file)}: DAG {dag.dag_id}: {text}")
            if translated:
                notes += self._legacy_notes(source)
                warnings = calls.check(self._folder, self._folder + file, self._runtime(dags))
        except Exception:
            errors = [self._explain(file, traceback.format_exc())]
        if self._lookups.missing:
            names = ", ".join(sorted(self._lookups.missing))
            notes.append(f"top-level code did not find {names}, so the DAG may differ from what its tasks see: "
                         "give this command the same --secrets or environment variables as the cluster")
        return {
            "dags": translated or None,
            "notes": notes or None,
            "warnings": warnings or None,
            "error": redact("\n".join(errors)),
        }

    def _runtime(self, dags: list[Any]) -> calls.Runtime:
        def cure(kind: str, name: str) -> str:
            added = context.NAMES if kind == "context" else dir(models.ADDED.get(kind))
            return "use --airflow 2" if name in added and not self._airflow2 else ""

        names = {*KNOWN_CONTEXT_KEYS} - {"expanded_ti_count", *context.NAMES}  # Airflow declares more than it sets
        names.update(context.NAMES if self._airflow2 else (), *(dag.user_defined_macros or () for dag in dags))
        objects = {
            "ti": RuntimeTaskInstance.model_construct(**dict.fromkeys(RuntimeTaskInstance.model_fields)),
            "dag_run": DagRun.model_construct(**dict.fromkeys(DagRun.model_fields)),
            "connection": Connection(conn_id="", conn_type=""),
        }
        return calls.Runtime(dags=dags, objects=objects, context=names, cure=cure, limits={})

    def _load(self, file: str) -> tuple[list[Any], list[str]]:
        bag = DagBag(collect_dags=False, load_op_links=False, bundle_path=Path(self._folder))
        found = bag.process_file(self._folder + file, safe_mode=False)
        errors = [self._explain(file, text) for text in bag.import_errors.values()]
        for name in sorted({dag.dag_id for dag in found if dag is not bag.dags[dag.dag_id]}):
            errors.append(f"{self._places.get((name, ''), file)}: two different DAGs have the id {name}: rename one")
        return [] if errors else sorted(bag.dags.values()), errors

    def _explain(self, file: str, trace: str) -> str:
        """Shortens a traceback to the user's last line in the file, the last in another module, and the error."""
        trace = trace.rpartition("Traceback (most recent call last):\n")[2]
        frames = list(FRAME.finditer(trace))
        message = trace[frames[-1].end() if frames else 0 :].strip()
        places = [place for frame in frames if (place := self._place(frame[1], int(frame[2])))]
        own = next((place for place in reversed(places) if place.startswith(file + ":")), file)
        if message.startswith("ModuleNotFoundError: No module named"):
            message += f": install its package for {sys.executable}, or put it into the DAG folder"
        return ": ".join([*dict.fromkeys([own, *places[-1:]]), message])

    def _legacy_notes(self, source: str) -> list[str]:
        notes = [f"{name} has no effect, as in Airflow 3" for name in sorted(usage.without_effect)]
        old = usage.names | {match[1] or match[2] for match in OLD_CONTEXT.finditer(source)}
        if old and not self._airflow2:
            notes.append(
                f"the file uses names of Airflow 2 ({some(sorted(old))}) but gets the dates of Airflow 3: "
                "ds is the day on which a run is due, catchup is off by default, and execution_date is undefined; "
                "use --airflow 2 to keep the old meaning"
            )
        return notes
