"""Finds the user's modules that a DAG needs, including those that only a task imports."""
from __future__ import annotations

import ast
import functools
import os
import sys
from collections.abc import Iterator

from . import _load


def is_local(path: str) -> bool:
    return path.startswith(_load.folder + os.sep) and not path.startswith(_load.HERE) and "site-packages" not in path


@functools.lru_cache(maxsize=1)  # each DAG of the file asks
def local_modules(file: str) -> frozenset[str]:
    """Returns the path of the DAG file and of each module in its folder that is loaded or that an import names."""
    loaded = (os.path.abspath(getattr(module, "__file__", None) or os.sep) for module in list(sys.modules.values()))
    found = {file, *(path for path in loaded if path.endswith(".py") and is_local(path))}
    queue = list(found)
    while queue:
        for path in candidates(queue.pop()):
            if path not in found and is_local(path) and os.path.isfile(path):
                found.add(path)
                queue.append(path)
    return frozenset(found)


def candidates(file: str) -> Iterator[str]:
    """Yields each path that an import statement of the file could load."""
    with open(file, "rb") as f:
        try:
            tree = ast.parse(f.read())
        except SyntaxError:
            return  # only the task that imports it fails, as in Airflow
    for node in ast.walk(tree):
        if not isinstance(node, (ast.Import, ast.ImportFrom)):
            continue
        roots, package = sys.path, []
        if isinstance(node, ast.ImportFrom):
            package = node.module.split(".") if node.module else []
            if node.level:
                roots = [os.path.join(file, *[os.pardir] * node.level)]
        for root in roots:
            for alias in node.names:
                path = os.path.abspath(root)
                for name in package + alias.name.split("."):
                    path = os.path.join(path, name)
                    yield path + ".py"
                    yield os.path.join(path, "__init__.py")
