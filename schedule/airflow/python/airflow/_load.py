"""Reads a user's file, and gathers what Weir does not know in it."""
from __future__ import annotations

import ast
import importlib.util
import os
import sys
import traceback
from typing import Optional

HERE = os.path.dirname(os.path.abspath(__file__))

older = False  # files mean what Airflow 2 made of them
folder = os.getcwd()  # of the file
faults: list[str] = []


class Refused(Exception):
    """The file cannot be run as it is written; faults say why."""


def where() -> str:
    """The line of the user's file that led here."""
    frame = sys._getframe(1)
    outer = frame
    while outer.f_back is not None:
        outer = outer.f_back
        file = os.path.abspath(outer.f_code.co_filename)
        if file.startswith(folder + os.sep) and not file.startswith(HERE + os.sep):
            return "%s:%d" % (os.path.relpath(file, folder), outer.f_lineno)
    return "%s:%d" % (frame.f_code.co_filename, frame.f_lineno)


def fault(text: str) -> None:
    """Notes something that Weir does not know, so that all of it can be told at once."""
    line = "%s: %s" % (where(), text)
    if line not in faults:
        faults.append(line)


def load(path: str) -> None:
    """Runs a file as Airflow does: its folder is on the path and the current one. Refused: it did not come to its end."""
    global folder
    path = os.path.abspath(path)
    folder = os.path.dirname(path)
    os.chdir(folder)
    sys.path.insert(1, folder)
    if bundle := os.environ.get("WEIR_DAG_FOLDER"):
        sys.path.append(bundle)
    name = os.path.splitext(os.path.basename(path))[0]
    with open(path, encoding="utf-8") as f:
        source = f.read()
    try:
        imports(ast.parse(source, path), os.path.basename(path))
        if faults:
            raise Refused
        spec = importlib.util.spec_from_file_location(name, path)
        assert spec is not None and spec.loader is not None
        module = importlib.util.module_from_spec(spec)
        sys.modules[name] = module
        spec.loader.exec_module(module)
    except Refused:
        raise
    except SyntaxError as e:
        faults.append("%s:%s: %s" % (os.path.basename(e.filename or path), e.lineno, e.msg))
        raise Refused from e
    except Exception as e:
        faults.append("%s: %s: %s" % (line_of(e) or os.path.basename(path), type(e).__name__, e))
        raise Refused from e


def line_of(error: BaseException) -> Optional[str]:
    """The last line of the user's own that an exception came through."""
    for frame in reversed(traceback.extract_tb(error.__traceback__)):
        file = os.path.abspath(frame.filename)
        if file.startswith(folder + os.sep) and not file.startswith(HERE + os.sep):
            return "%s:%s" % (os.path.relpath(file, folder), frame.lineno)
    return None


def imports(tree: ast.AST, file: str) -> None:
    """Finds names of Airflow's that Weir has not, those that only a task would import too."""
    from . import _names
    for node in ast.iter_child_nodes(tree):
        if isinstance(node, ast.Try) and node.handlers:
            continue  # the file has an answer of its own
        if isinstance(node, ast.If) and "TYPE_CHECKING" in ast.dump(node.test):
            continue
        wanted: list[tuple[str, str]] = []
        if isinstance(node, ast.ImportFrom) and not node.level and node.module:
            wanted = [(node.module, alias.name) for alias in node.names]
        elif isinstance(node, ast.Import):
            wanted = [(alias.name, "") for alias in node.names]
        for module, name in wanted:
            if module.split(".")[0] == "airflow" and (missing := _names.missing(module, name)):
                faults.append("%s:%d: %s" % (file, getattr(node, "lineno", 0), missing))
        imports(node, file)
