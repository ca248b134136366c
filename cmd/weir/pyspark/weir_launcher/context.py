"""The parts of SparkContext that need no JVM, and the refusal of the others."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Iterator
from types import SimpleNamespace
from typing import Any

from pyspark import SparkConf
from pyspark.sql import SparkSession

USE_SPARK = "run the script on Spark with weir run --engine spark"


def refusal(name: str) -> AttributeError:
    """Also prints it, because scripts take any exception of Hadoop's FileSystem for a missing table."""
    text = f"{name} is not supported, because Weir has no RDDs and no JVM: use DataFrames, or {USE_SPARK}"
    print("weir:", text, file=sys.stderr)
    return AttributeError(text)


class Partial:
    def __getattr__(self, name: str) -> Any:
        raise AttributeError(name) if name.startswith("__") else refusal(f"{type(self).__name__}.{name}")


class RDD(Partial):
    def __init__(self, frame: Any) -> None:
        self.isEmpty = frame.isEmpty

    def __class_getitem__(cls, _: object) -> type:
        return cls

    def getNumPartitions(self) -> int:
        return 1


class StringRDD(RDD):
    """The result of toJSON, for which the client has a DataFrame of one column."""

    def __init__(self, frame: Any) -> None:
        super().__init__(frame)
        self._frame, self.count = frame, frame.count

    def toLocalIterator(self, prefetchPartitions: bool = False) -> Iterator[str]:
        return (text for (text,) in self._frame.toLocalIterator())

    def collect(self) -> list[str]:
        return list(self.toLocalIterator())

    def take(self, num: int) -> list[str]:
        return [text for (text,) in self._frame.take(num)]

    def first(self) -> str:
        if found := self.take(1):
            return found[0]
        raise ValueError("RDD is empty")


class HadoopConfiguration(Partial):
    def __init__(self, conf: Any) -> None:
        self._conf = conf

    def get(self, key: str, default: str | None = None) -> str | None:
        return self._conf.get("spark.hadoop." + key, default)

    def set(self, key: str, value: str | int) -> None:
        self._conf.set("spark.hadoop." + key, value)

    setBoolean = setInt = setLong = set


class JavaSparkContext(Partial):
    def __init__(self, conf: Any) -> None:
        self.hadoopConfiguration: Callable[[], HadoopConfiguration] = lambda: HadoopConfiguration(conf)


class JavaCatalog(Partial):
    def __init__(self, catalog: Any) -> None:
        self._catalog = catalog

    def tableExists(self, *names: str) -> bool:
        """PySpark before 3.3 had only this form, in which the database comes first."""
        return self._catalog.tableExists(*reversed(names))


class JavaSparkSession(Partial):
    def __init__(self, session: Any) -> None:
        self.catalog: Callable[[], JavaCatalog] = lambda: JavaCatalog(session.catalog)


class SparkFiles:
    @staticmethod
    def get(filename: str) -> str:
        for path in SparkSession.active().conf.get("spark.files", "").split(","):
            if os.path.basename(path) == filename:
                return os.path.abspath(path)
        raise FileNotFoundError(f"{filename} is not among the --files of weir run")


class SparkContext(Partial):
    """A view of a session."""

    _active_spark_context = uiWebUrl = None
    defaultParallelism = os.cpu_count()
    appName = property(lambda self: self._session.conf.get("spark.app.name"))
    applicationId = property(lambda self: self._session.conf.get("spark.app.id"))
    master = property(lambda self: self._session.conf.get("spark.master"))
    version = property(lambda self: self._session.version)
    _jsc = property(lambda self: JavaSparkContext(self._session.conf))

    def __init__(self, master: str | None = None, appName: str | None = None, *, conf: Any = None) -> None:
        builder = SparkSession.builder.config(map=dict(conf.getAll()) if conf else {})
        self._session = (builder.appName(appName) if appName else builder).getOrCreate()

    @classmethod
    def getOrCreate(cls, conf: Any = None) -> SparkContext:
        return cls(conf=conf)

    @classmethod
    def _of(cls, session: Any) -> SparkContext:
        context = cls.__new__(cls)
        context._session = session
        return context

    def getConf(self) -> Any:
        return SparkConf().setAll(self._session.conf.getAll.items())

    _conf = property(getConf)

    def addFile(self, path: str, recursive: bool = False) -> None:
        if not os.path.exists(path := path.removeprefix("file:")):
            raise FileNotFoundError(f"{path} is not a file on this machine, and Weir can add no other")
        files = self._session.conf.get("spark.files", "")
        self._session.conf.set("spark.files", f"{files},{os.path.abspath(path)}".lstrip(","))

    def addPyFile(self, path: str) -> None:
        self.addFile(path)
        path = os.path.abspath(path.removeprefix("file:"))
        sys.path.insert(1, os.path.dirname(path) if path.endswith(".py") else path)

    def broadcast(self, value: Any) -> Any:
        """The value is pickled with each UDF that uses it, for a process that lacks this module."""
        return SimpleNamespace(value=value, unpersist=lambda blocking=False: None, destroy=lambda blocking=False: None)

    def setLogLevel(self, *args: Any, **options: Any) -> None:
        """These concern only Spark's log, its web UI and its scratch files."""

    setJobDescription = setJobGroup = setCheckpointDir = setLogLevel

    def stop(self) -> None:
        self._session.stop()

    def __enter__(self) -> SparkContext:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()
