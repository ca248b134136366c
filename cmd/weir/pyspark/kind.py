"""Tells PySpark scripts from DAG files.

read FILE prints "script" if the file imports PySpark and not Airflow, also through other modules. It runs none of them.
load FILE imports the file as the reader of DAGs would, but without Spark, and succeeds if that imports Airflow.
"""

from __future__ import annotations

import ast
import os
import re
import runpy
import signal
import sys
from collections.abc import Iterator
from pathlib import Path

SPARK = {"pyspark", "delta"}
NOT_FOLLOWED = {"pyspark", "numpy", "pandas", "pyarrow", *getattr(sys, "stdlib_module_names", ())}
IMPORTS_AIRFLOW = re.compile(rb"^\s*(from|import) airflow\b", re.MULTILINE)


def imports(file: Path) -> Iterator[tuple[int, list[str]]]:
    """Yields the number of leading dots and the parts of each name that a file imports."""
    try:
        tree = ast.parse(file.read_bytes())
    except (OSError, SyntaxError, ValueError):
        return
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            yield from ((0, alias.name.split(".")) for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            package = node.module.split(".") if node.module else []
            yield from ((node.level, [*package, alias.name]) for alias in node.names)
        elif isinstance(node, ast.Call) and node.args and isinstance(node.args[0], ast.Constant):
            if getattr(node.func, "attr", getattr(node.func, "id", "")) in ("import_module", "__import__"):
                yield 0, str(node.args[0].value).split(".")


def modules(folder: Path, parts: list[str]) -> Iterator[Path]:
    for part in parts:
        yield from filter(os.path.isfile, (folder / f"{part}.py", folder / part / "__init__.py"))
        folder /= part


def uses_airflow(package: str) -> bool:
    """Searches the text of an installed package, which would take too long to parse."""
    for folder in map(Path, sys.path):
        for file in filter(os.path.isfile, (folder / f"{package}.py", *(folder / package).rglob("*.py"))):
            text = file.read_bytes()
            if b"airflow" in text and IMPORTS_AIRFLOW.search(text):
                return True
    return False


def is_script(script: Path, folders: list[Path]) -> bool:
    files, installed = [script], set()
    for file in files:  # the list grows
        for level, parts in imports(file):
            if not level and parts[0] == "airflow":
                return False
            roots = list(file.parents)[level - 1 : level] if level else [] if parts[0] in NOT_FOLLOWED else folders
            found = {module for root in roots for module in modules(root, parts)}
            files += found.difference(files)
            if not found and not level:
                installed.add(parts[0])
    return bool(installed & SPARK) and not any(map(uses_airflow, installed - NOT_FOLLOWED - {""}))


class AirflowWatcher:
    def find_spec(self, name: str, path: object, target: object = None) -> None:
        if name == "airflow":
            os._exit(0)


def load(file: Path, folders: list[Path]) -> None:
    try:
        signal.alarm(60)
        os.chdir(file.parent)
        os.environ["SPARK_HOME"] = os.devnull
        os.environ["WEIR_DAG_FOLDER"] = str(file.parent)
        sys.modules["pyspark.sql.connect"] = None  # type: ignore[assignment]
        sys.path = [str(file.parent), *sys.path, *map(str, folders)]
        sys.meta_path.insert(0, AirflowWatcher())
        runpy.run_path(str(file))
    finally:
        os._exit(1)


def main(action: str, path: str) -> None:
    file = Path(os.path.abspath(path))
    # Scripts often add a folder above them to sys.path, and the reader of DAGs adds the two subfolders.
    folders = list(filter(os.path.isdir, (above / name for above in file.parents for name in ("", "dags", "plugins"))))
    if action == "load":
        load(file, folders)
    elif is_script(file, [*folders, Path.cwd(), *map(Path, os.environ.get("PYTHONPATH", "").split(os.pathsep))]):
        print("script")


if __name__ == "__main__":
    main(*sys.argv[1:])
