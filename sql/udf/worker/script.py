"""Gives a UDF the modules, files and variables of its PySpark script."""

from __future__ import annotations

import contextlib
import importlib.abc
import importlib.machinery
import os
import sys
import types
from typing import Any


class LocalModules(importlib.abc.SourceLoader):
    """Imports the script's modules as they were sent, whatever this machine has in their place."""

    def __init__(self) -> None:
        self.modules: dict[str, Any] = {}

    def find_spec(self, name: str, path: object, target: object = None) -> Any:
        if not (module := self.modules.get(name)):
            return None
        spec = importlib.machinery.ModuleSpec(name, self if module["file"] else None, origin=module["file"])
        spec.has_location, spec.submodule_search_locations = bool(module["file"]), module["folders"] or None
        return spec

    def get_filename(self, fullname: str) -> str:
        return self.modules[fullname]["file"]

    def get_data(self, path: str) -> bytes:
        with open(path, "rb") as file:
            return file.read()

    def get_source(self, fullname: str) -> str:
        return self.modules[fullname]["source"]

    def get_code(self, fullname: str) -> types.CodeType:
        return compile(self.get_source(fullname), self.get_filename(fullname), "exec", dont_inherit=True)


class SparkFiles:
    paths: dict[str, str] = {}

    @staticmethod
    def get(filename: str) -> str:
        if filename not in SparkFiles.paths:
            raise FileNotFoundError(f"{filename} is not among the --files of weir run")
        return SparkFiles.paths[filename]


# The script's modules may import these names beside their UDFs. The client lacks them, and no UDF can use them.
DRIVER_ONLY = {
    "pyspark": "SparkContext RDD SQLContext",
    "pyspark.context": "SparkContext",
    "pyspark.files": "",
    "pyspark.rdd": "RDD",
    "py4j": "",
    "py4j.protocol": "Py4JError Py4JJavaError",
    "delta": "DeltaTable configure_spark_with_delta_pip",
    "delta.tables": "DeltaTable",
}
local = LocalModules()


def enter(described: dict[str, Any]) -> None:
    """A process serves one session or one job, and so one script."""
    os.environ.update(described.get("environment", {}))
    SparkFiles.paths |= {os.path.basename(path): path for path in described.get("files", "").split(",")}
    if not (script := described.get("script")):
        return
    if local not in sys.meta_path:
        sys.meta_path.insert(0, local)
        for module, names in DRIVER_ONLY.items():
            members = vars(sys.modules.setdefault(module, types.ModuleType(module)))
            members.update({name: type(name, (Exception,), {}) for name in names.split()}, SparkFiles=SparkFiles)
    local.modules |= script["modules"]
    # On the script's own machine, its packages and data files are found too, as in Spark's local mode.
    sys.path += [folder for folder in script["path"] if folder not in sys.path]
    with contextlib.suppress(OSError):
        os.chdir(script["folder"])
