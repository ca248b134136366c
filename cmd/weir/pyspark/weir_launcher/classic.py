"""Makes the client behave as PySpark does under spark-submit. The server decides about all settings."""

import os
import sys
import types
from collections.abc import Callable
from typing import Any

import pyspark
import weir_batches
from delta.connect import DeltaTable
from pyspark.errors import utils
from pyspark.errors.exceptions.connect import SparkException
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.readwriter import DataFrameReader
from pyspark.sql.connect.session import SparkSession

from . import dataframes, definitions, tracebacks
from .context import RDD, USE_SPARK, HadoopConfiguration, JavaSparkSession, SparkContext, SparkFiles, refusal

LIBRARIES = {"pyspark.ml": "MLlib", "pyspark.mllib": "MLlib", "pyspark.streaming": "DStreams"}


def install(address: str, conf: dict[str, str], on_session: Callable[[], None]) -> None:
    direct = os.environ.get("no_grpc_proxy") or os.environ.get("no_proxy") or "localhost"
    os.environ.update(SPARK_REMOTE=address, SPARK_CONNECT_MODE_ENABLED="1", no_grpc_proxy=direct + ",127.0.0.1")
    utils._enable_debugging_cache = False  # it would search for IPython in each operation on a column
    configure_sessions(address, conf, on_session)
    add_context()
    allow_testing()
    analyze_early()
    describe_early()
    dataframes.install()
    definitions.install()
    weir_batches.install()
    tracebacks.install()  # after weir_batches, which replaces the constructor of plans
    sys.meta_path.insert(0, RefusedLibraries())


def configure_sessions(address: str, conf: dict[str, str], on_session: Callable[[], None]) -> None:
    init_session, init_conf = SparkSession.__init__, pyspark.SparkConf.__init__

    def new_session(self: Any, connection: Any, *args: Any, **options: Any) -> None:
        on_session()
        if str(connection).startswith("local"):
            connection = address
        init_session(self, connection, *args, **options)
        if connection == address:
            self.client.set_retry_policies([])  # a private server never comes back
            self.client.disable_reattachable_execute()  # its thread pool refuses work once the main thread has ended
        self.conf._set_all(conf, silent=True)

    def new_conf(self: Any, loadDefaults: bool = True) -> None:
        init_conf(self)
        if loadDefaults:
            self.setAll(conf.items())

    SparkSession.__init__, pyspark.SparkConf.__init__ = new_session, new_conf
    SparkSession.__enter__, SparkSession.__exit__ = lambda self: self, lambda self, *_: self.stop()
    pyspark.sql.SparkSession.Builder._validate_startup_urls = lambda self: None  # it refuses a master


class SessionClass(type):
    """The client's session does not descend from the classes that scripts import."""

    def __call__(cls, sparkContext: Any, *args: Any, **options: Any) -> Any:
        return sparkContext if isinstance(sparkContext, SparkSession) else sparkContext._session

    def __instancecheck__(cls, instance: object) -> bool:
        return isinstance(instance, SparkSession)


def add_context() -> None:
    def missing(self: Any, name: str) -> Any:
        if name in ("_jvm", "_jconf", "newSession"):
            raise refusal("SparkSession." + name)
        return object.__getattribute__(self, name)

    def column(self: Any, name: str) -> Any:
        if name == "_jdf":
            raise refusal("DataFrame._jdf")
        return find_column(self, name)

    find_column, DataFrame.__getattr__, DataFrame.rdd = DataFrame.__getattr__, column, property(RDD)
    SparkSession.__getattr__ = missing
    SparkSession.sparkContext = SparkSession._sc = property(SparkContext._of)
    SparkSession._jsc = property(lambda self: self.sparkContext._jsc)
    SparkSession._jsparkSession = property(JavaSparkSession)
    for name in ("SparkSession", "SQLContext"):
        entry = getattr(pyspark.sql, name)
        replacement = SessionClass(name, (entry,), {"__module__": "pyspark.sql"})
        setattr(pyspark.sql, name, replacement)
        setattr(sys.modules[entry.__module__], name, replacement)
    modules: dict[str, dict[str, Any]] = {
        "pyspark": {"SparkContext": SparkContext, "SparkFiles": SparkFiles, "RDD": RDD},
        "pyspark.context": {"SparkContext": SparkContext},
        "pyspark.files": {"SparkFiles": SparkFiles},
        "pyspark.rdd": {"RDD": RDD},
        "py4j": {},
        "py4j.protocol": {"Py4JError": SparkException, "Py4JJavaError": SparkException},
    }
    for name, members in modules.items():
        module = sys.modules.setdefault(name, types.ModuleType(name))
        vars(module).update(members)
        if "." in name:
            package, _, last = name.partition(".")
            setattr(sys.modules[package], last, module)
    pyspark.SQLContext = pyspark.sql.SQLContext
    pyspark.__all__ = [name for name in pyspark.__all__ if hasattr(pyspark, name)]


def allow_testing() -> None:
    """pyspark.testing looks for an installation of Spark, and exits without one. It needs none of its files."""
    home = os.path.dirname(pyspark.__file__)
    for name in ("pyspark.find_spark_home", "pyspark.sql.utils"):
        vars(sys.modules[name])["_find_spark_home"] = lambda: home


def analyze_early() -> None:
    """Scripts find out whether a table or a column exists by catching the exception of the call that names it."""
    read, for_path, for_name = DataFrameReader._df, DeltaTable.forPath, DeltaTable.forName

    def analyzed(source: Any) -> Any:
        _ = (source.toDF() if isinstance(source, DeltaTable) else source).schema
        return source

    def open_path(sparkSession: Any, path: str, hadoopConf: dict[str, str] | None = None) -> Any:
        for key, value in (hadoopConf or {}).items():  # the client does not send these
            if HadoopConfiguration(sparkSession.conf).get(key) != value:
                raise ValueError(f"hadoopConf of forPath is not supported: set spark.hadoop.{key} for the session")
        return analyzed(for_path(sparkSession, path))

    def open_name(sparkSession: Any, tableOrViewName: str) -> Any:
        table = analyzed(for_name(sparkSession, tableOrViewName))
        if "." in tableOrViewName or not (database := sparkSession.catalog.getTable(tableOrViewName).database):
            return table
        # The client sends the name with each call, when another database may be the current one.
        return for_name(sparkSession, f"`{database}`.{tableOrViewName}")

    def select_name(self: Any, *columns: Any) -> Any:
        frame = select(self, *columns)
        return analyzed(frame) if len(columns) == 1 and isinstance(columns[0], str) else frame

    select, DataFrame.select = DataFrame.select, select_name
    DataFrameReader._df = lambda self, plan: analyzed(read(self, plan))
    DeltaTable.forPath = staticmethod(open_path)
    DeltaTable.forName = staticmethod(open_name)
    os.environ.setdefault("PYSPARK_VALIDATE_COLUMN_NAME_LEGACY", "1")


def describe_early() -> None:
    """history and detail describe a table as it is when they are called, and history(n) reads only n commits."""

    def describe(table: Any, what: str, limit: int | None = None) -> Any:
        name = table._path or table._tableOrViewName
        if table._path or ("/" in name and "`" not in name):  # clone gives a path as a name
            name = "delta.`" + name.replace("`", "``") + "/`"
        if limit is None:
            return table._spark.sql(f"DESCRIBE {what} {name}")
        return table._spark.sql(f"DESCRIBE {what} {name} LIMIT {max(limit, 1)}").limit(limit)

    DeltaTable.history = lambda self, limit=None: describe(self, "HISTORY", limit)
    DeltaTable.detail = lambda self: describe(self, "DETAIL")


class RefusedLibraries:
    def find_spec(self, name: str, path: object, target: object = None) -> None:
        if name in LIBRARIES:
            raise ImportError(f"{name} is not supported, because Weir has no {LIBRARIES[name]}: {USE_SPARK}")
