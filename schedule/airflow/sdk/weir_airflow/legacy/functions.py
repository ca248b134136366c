"""Functions that Airflow 3 has removed."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Any

from airflow import settings
from airflow.sdk import AssetOrTimeSchedule


def days_ago(n: float, hour: int = 0, minute: int = 0, second: int = 0, microsecond: int = 0) -> datetime:
    day = datetime.now(settings.TIMEZONE).replace(hour=hour, minute=minute, second=second, microsecond=microsecond)
    return day - timedelta(days=n)


def apply_defaults(constructor: Any) -> Any:
    """The metaclass of operators does this decorator's work."""
    return constructor


def dataset_or_time_schedule(*, timetable: Any, datasets: Any) -> Any:
    return AssetOrTimeSchedule(timetable=timetable, assets=datasets)
