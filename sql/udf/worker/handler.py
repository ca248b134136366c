"""Finds the Python function of a declaration. It needs only the standard library."""

from __future__ import annotations

import ast
import contextlib
import importlib
import inspect
import linecache
import os
import sys
import textwrap
import traceback
import types
import typing
from collections.abc import Callable, Iterator
from typing import Any

from .errors import Failed

WORKER = os.path.dirname(os.path.abspath(__file__))
FUNCTIONS = os.path.join(os.path.dirname(WORKER), "functions")
LONGEST_TRACEBACK = 16_000


@contextlib.contextmanager
def loading(declaration: dict[str, Any]) -> Iterator[None]:
    """Reports any error as the reason why a function cannot run."""
    name, folder = declaration.get("pyspark", declaration)["name"], declaration.get("folder", "")
    try:
        yield
    except Failed as error:
        raise Failed(f"{declaration['file']}:{declaration['line']}: the function {name} {error}") from error
    except BaseException as error:
        raise Failed(f"the function {name} cannot be loaded: {describe(error, folder)}") from error


def describe(error: BaseException, folder: str) -> str:
    """Returns an exception and its traceback, with the user's paths and without the worker's frames."""
    report = traceback.TracebackException.from_exception(error)
    report.stack[:] = [
        f for f in report.stack if not f.filename.startswith((WORKER, "<frozen importlib", importlib.__file__))
    ]
    text = "".join(report.format()).rstrip().replace(FUNCTIONS, folder)
    summary = f"{type(error).__name__}: {report}".partition("\n")[0][:500].replace(FUNCTIONS, folder)
    return f"{summary}\n{text[-LONGEST_TRACEBACK:]}"


def parameter_names(declaration: dict[str, Any]) -> list[str]:
    return [p["name"] for p in declaration.get("parameters", [])]


def find_handler(declaration: dict[str, Any]) -> Callable[..., Any]:
    if "code" in declaration:
        return inline(declaration, parameter_names(declaration))
    return imported(declaration["handler"])


def imported(reference: str) -> Callable[..., Any]:
    module, _, name = reference.rpartition(".")
    handler = getattr(importlib.import_module(module), name, None)
    if not callable(handler):
        raise Failed(f"names {reference}, and the module {module} has no function {name}")
    return handler


def inline(declaration: dict[str, Any], names: list[str]) -> Callable[..., Any]:
    """Runs code that is written in SQL. With a return at its top level, it is the body of a function of one row."""
    file, skipped = declaration["file"], declaration["line"] - 1
    source = "\n" * skipped + textwrap.dedent(declaration["code"].replace("\r\n", "\n"))
    remember(file, source.split("\n"), skipped)
    tree = ast.parse(source, file)
    name = declaration.get("handler", declaration["name"])
    if returns(tree):
        if "handler" in declaration:
            raise Failed("has a HANDLER, and a return outside of all functions: remove one of the two")
        wrapper = typing.cast(ast.FunctionDef, ast.parse("def f(): pass").body[0])
        wrapper.name, wrapper.args.args, wrapper.body = name, [ast.arg(n) for n in names], tree.body
        tree.body = [wrapper]
    module = types.ModuleType(f"weir_function_{len(sys.modules)}")
    module.__file__ = os.path.join(FUNCTIONS, os.path.basename(file))
    sys.modules[module.__name__] = module
    exec(compile(ast.fix_missing_locations(tree), file, "exec", dont_inherit=True), module.__dict__)
    handler = getattr(module, name, None)
    if not callable(handler):
        raise Failed(f"has neither a return nor def {name}(..): add one, or name another function with HANDLER")
    return handler


def remember(file: str, lines: list[str], skipped: int) -> None:
    """Lets tracebacks show the lines of an SQL file, which may hold several functions."""
    entry: Any = linecache.cache.get(file)
    known = list(entry[2]) if entry else []
    known += ["\n"] * (len(lines) - len(known))
    known[skipped : len(lines)] = [line + "\n" for line in lines[skipped:]]
    linecache.cache[file] = (0, None, known, file)


def returns(node: ast.AST) -> bool:
    if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)):
        return False
    return isinstance(node, ast.Return) or any(map(returns, ast.iter_child_nodes(node)))


def bind(handler: Callable[..., Any], count: int) -> inspect.BoundArguments | None:
    """Returns which parameters get the arguments, or None if the function has no signature."""
    try:
        signature = inspect.signature(handler)
    except ValueError:  # as for many functions that are written in C
        return None
    try:
        return signature.bind(*range(count))
    except TypeError:
        raise Failed(f"has {count} parameters in SQL, and {signature} in Python") from None
