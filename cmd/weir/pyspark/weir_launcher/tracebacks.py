"""Points the traceback that ends a script at the script's own mistake."""

import sys
import traceback
from types import FrameType
from typing import Any

from pyspark.errors.exceptions.connect import AnalysisException, SparkConnectException
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.plan import LogicalPlan
from pyspark.sql.connect.session import SparkSession

CLIENT = {"pyspark", "delta", "grpc", "threading", "weir_launcher", "weir_batches"}


def install() -> None:
    init_plan, print_error = LogicalPlan.__init__, sys.excepthook

    def new_plan(self: Any, *args: Any, **options: Any) -> None:
        init_plan(self, *args, **options)
        caller = sys._getframe()
        while caller.f_back and in_client(caller):
            caller = caller.f_back
        self._call_site = (caller.f_code.co_filename, caller.f_lineno, caller.f_code.co_name, None)

    def report(kind: type[BaseException], error: BaseException, entries: Any) -> None:
        site = find_mistake(error) if isinstance(error, AnalysisException) else None
        if isinstance(error, (SparkConnectException, KeyboardInterrupt)):
            drop_client_calls(entries)
        print_error(kind, error, entries)
        if site:
            print("The mistake is in this call:", *traceback.format_list([site]), sep="\n", end="", file=sys.stderr)

    LogicalPlan.__init__, sys.excepthook = new_plan, report


def in_client(call: FrameType) -> bool:
    return str(call.f_globals.get("__name__")).partition(".")[0] in CLIENT


def drop_client_calls(entry: Any) -> None:
    last = None
    while entry:
        if not in_client(entry.tb_frame):
            last = entry
        entry = entry.tb_next
    if last:
        last.tb_next = None


def plans_of(holder: object) -> list[Any]:
    return [value for value in getattr(holder, "__dict__", {}).values() if isinstance(value, LogicalPlan)]


def find_mistake(error: BaseException) -> Any:
    """Returns the first transformation that has the error, where Spark raises it, unless the traceback shows that."""
    calls = list(traceback.walk_tb(error.__traceback__))
    receivers = (call.f_locals.get("self") for call, _ in calls if in_client(call))
    holder = next(filter(plans_of, receivers), None)  # a DataFrame or a writer

    def has_error(plan: Any) -> bool:
        try:
            _ = DataFrame(plan, SparkSession.active()).schema
        except Exception as other:  # also if the script has stopped its session
            return str(other) == str(error)
        return False

    site = None
    while holder := next(filter(has_error, plans_of(holder)), None):
        site = getattr(holder, "_call_site", None)
    shown = [(call.f_code.co_filename, line) for call, line in calls]
    return site if site and site[:2] not in shown else None
