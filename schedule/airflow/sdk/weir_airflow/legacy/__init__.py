"""The Airflow 2 layer: old import paths and argument names over the classes of Airflow 3."""

from __future__ import annotations

import os

from . import arguments, context, models, modules


def install(airflow2: bool) -> None:
    """Makes the old names work. With airflow2, defaults and the context of a task are those of Airflow 2 too."""
    modules.install()
    arguments.install(airflow2)
    if airflow2:
        for option in ("CATCHUP_BY_DEFAULT", "CREATE_CRON_DATA_INTERVALS", "CREATE_DELTA_DATA_INTERVALS"):
            os.environ.setdefault("AIRFLOW__SCHEDULER__" + option, "True")
        context.install()
        models.install()
