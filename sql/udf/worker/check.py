"""Loads functions for weir check, which has no package index, no server and no secret."""

from __future__ import annotations

import importlib.util
import os
import sys
import traceback
from typing import Any

from .errors import Failed
from .handler import FUNCTIONS, bind, find_handler, loading, parameter_names


class NeedsServer(BaseException):
    """A module opens a connection. It is no Exception, so that a retry loop does not catch it."""


def refuse_connections(event: str, _: tuple[Any, ...]) -> None:
    if event in ("socket.connect", "socket.getaddrinfo", "socket.gethostbyname", "socket.sendto"):
        raise NeedsServer


def load(declaration: dict[str, Any], result: bytes) -> str:
    """Raises Failed if a function cannot be loaded. Returns why that is not known here, or an empty string."""
    if "pyspark" in declaration:
        return "it is the pickle of a PySpark script"
    try:
        if importlib.util.find_spec("pyarrow"):
            from .function import Function

            Function(declaration, result)
        else:
            with loading(declaration):
                bind(find_handler(declaration), len(parameter_names(declaration)))
    except Failed as failure:
        cause = failure.__cause__
        if isinstance(cause, Failed):  # weir check adds the position itself
            raise Failed(f"the function {declaration['name']} {cause}") from None
        if cause and (reason := missing_here(cause, declaration)):
            return reason
        if cause is None or isinstance(cause, (SyntaxError, NameError)):  # the code is wrong on every machine
            raise
        # A node may have other packages, files and settings, so any other failure proves nothing.
        reason = f"{type(cause).__name__}: {cause}".partition("\n")[0]
        if isinstance(cause, ImportError):
            return f"{reason}; the nodes need it from the project's requirements or their WEIR_PYTHON_INTERPRETER"
        return f"loading it on this machine raises {reason}"
    return ""


def missing_here(error: BaseException, declaration: dict[str, Any]) -> str:
    """Returns what an error shows to be missing on this machine, if a node may have that."""
    if isinstance(error, NeedsServer) or type(error).__name__ == "OperationalError":  # of a database driver in C
        return "it connects to a server while it is loaded"
    if isinstance(error, KeyError):
        frame, _ = list(traceback.walk_tb(error.__traceback__))[-1]
        if frame.f_globals is vars(os):
            return f"it reads the environment variable {error}"
    if isinstance(error, OSError):
        file = str(error.filename)
        if os.path.isabs(file) and not file.startswith(os.path.dirname(FUNCTIONS)):
            return f"it reads the file {file}"
    if isinstance(error, ModuleNotFoundError) and error.name and not os.environ.get("WEIR_PYTHON_INTERPRETER"):
        if sys.flags.no_site and "." not in error.name and (declaration.get("requirements") or error.name == "pyarrow"):
            return f"it imports {error.name}, and its environment is not built yet; weir test and weir dev build it"
        if not declaration.get("folder") and error.name in ("numpy", "pandas"):
            return f"it imports {error.name}, which outside a project needs WEIR_PYTHON_INTERPRETER on each node"
    return ""
