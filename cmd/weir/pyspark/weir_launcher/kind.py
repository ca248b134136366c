"""Prints "script" if a file imports PySpark and not Airflow, directly or through other modules. It runs none of them.

The arguments are the file and further folders of modules.
"""

from __future__ import annotations

import ast
import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path

SPARK = {"pyspark", "delta"}
NOT_FOLLOWED = {*SPARK, "numpy", "pandas", "pyarrow", *getattr(sys, "stdlib_module_names", ())}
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


def modules(folder: Path, parts: list[str]) -> Iterator[Path]:
    for part in parts:
        yield from filter(os.path.isfile, (folder / f"{part}.py", folder / part / "__init__.py"))
        folder /= part


def uses_airflow(package: str) -> bool:
    """Searches the text of an installed package, which would take too long to parse."""
    for folder in map(Path, sys.path[1:]):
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
    return bool(installed & SPARK) and not any(map(uses_airflow, installed - NOT_FOLLOWED))


if __name__ == "__main__":
    first, *more = (Path(os.path.abspath(path)) for path in sys.argv[1:])
    if is_script(first, [*first.parents, *more]):  # scripts often add a folder above them to sys.path
        print("script")
