"""Loads a function, and calls it for batches."""

from __future__ import annotations

import ast
import importlib
import inspect
import linecache
import os
import sys
import textwrap
import traceback
import types
import typing
from collections.abc import Callable
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc

from . import values
from .errors import Failed, Mismatch, Raised

WORKER = os.path.dirname(os.path.abspath(__file__))
FUNCTIONS = os.path.join(os.path.dirname(WORKER), "functions")
LONGEST_TRACEBACK = 16_000
COLUMN_TYPES = "numpy.ndarray, pyarrow.Array or pandas.Series"


class Function:
    def __init__(self, declaration: dict[str, Any], result: bytes) -> None:
        self.name: str = declaration["name"]
        self.folder: str = declaration.get("folder", "")
        self.returns: str = declaration["returns"]
        self.result = pa.ipc.open_stream(result).schema
        self.header: bytes = self.result.serialize().to_pybytes()
        self.type = self.result.field(0).type
        self.checks = not pa.types.is_primitive(self.type)  # every bit pattern of a number is valid
        self.arguments: pa.Schema | None = None
        names = [p["name"] for p in declaration.get("parameters", [])]
        try:
            self.handler = inline(declaration, names) if "code" in declaration else imported(declaration["handler"])
            self.forms = column_forms(self.handler, len(names))
        except Failed as error:
            raise Failed(f"{declaration['file']}:{declaration['line']}: the function {self.name} {error}") from None
        except BaseException as error:
            raise Failed(f"the function {self.name} cannot be loaded: {self.describe(error)}") from None
        # Rows with a null in one of these arguments have a null result. A NumPy array has no way to say null.
        self.needed = [
            i for i in range(len(names)) if declaration.get("strict") or self.forms and self.forms[i] is values.to_numpy
        ]

    def call(self, request: bytes) -> bytes:
        # A stream's reader and writer cost more than a NumPy function, so the schemas are handled only once.
        if self.arguments is None:
            self.arguments = pa.ipc.open_stream(request).schema
        batch = pa.ipc.read_record_batch(
            pa.py_buffer(request)[8 + int.from_bytes(request[4:8], "little") :], self.arguments
        )
        try:
            result = self.compute(batch)
            if self.checks:
                result.validate(full=True)
        except Failed as error:
            raise Failed(f"the function {self.name} RETURNS {self.returns}, but {error}") from None
        except Mismatch as error:
            raise Raised(f"the function {self.name} RETURNS {self.returns}, but {error}") from None
        except BaseException as error:
            raise Raised(f"the function {self.name} raised {self.describe(error)}") from None
        return self.header + pa.RecordBatch.from_arrays([result], schema=self.result).serialize().to_pybytes()

    def compute(self, batch: pa.RecordBatch) -> pa.Array:
        present = None
        for i in self.needed:
            if batch.column(i).null_count:
                valid = batch.column(i).is_valid()
                present = valid if present is None else pc.and_(present, valid)
        if present is None:
            return self.apply(batch)
        if present.true_count == 0:
            return pa.nulls(batch.num_rows, self.type)
        places = pc.subtract(pc.cumulative_sum(present.cast(pa.int32())), 1)
        return self.apply(batch.filter(present)).take(pc.if_else(present, places, None))

    def apply(self, batch: pa.RecordBatch) -> pa.Array:
        if self.forms:
            result = self.handler(*(form(column) for form, column in zip(self.forms, batch.columns, strict=True)))
            return values.from_column(result, self.type, batch.num_rows)
        rows = zip(*map(values.to_list, batch.columns), strict=True) if batch.num_columns else [()] * batch.num_rows
        return values.from_list([self.handler(*row) for row in rows], self.type)

    def describe(self, error: BaseException) -> str:
        """Returns an exception and its traceback, with the user's paths and without the worker's frames."""
        report = traceback.TracebackException.from_exception(error)
        report.stack[:] = [
            f for f in report.stack if not f.filename.startswith((WORKER, "<frozen importlib", importlib.__file__))
        ]
        text = "".join(report.format()).rstrip().replace(FUNCTIONS, self.folder)
        summary = f"{type(error).__name__}: {report}".partition("\n")[0][:500].replace(FUNCTIONS, self.folder)
        return f"{summary}\n{text[-LONGEST_TRACEBACK:]}"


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


def column_forms(handler: Callable[..., Any], count: int) -> list[values.Form]:
    """Returns how a vectorized function gets each column, or nothing for a function of one row."""
    try:
        signature = inspect.signature(handler)
    except ValueError:  # as for many functions that are written in C
        return []
    try:
        bound = signature.bind(*range(count))
    except TypeError:
        raise Failed(f"has {count} parameters in SQL, and {signature} in Python") from None
    forms: list[values.Form | None] = []
    for name, given in bound.arguments.items():
        hint = signature.parameters[name].annotation
        if isinstance(hint, str):
            hint = eval(hint, getattr(inspect.unwrap(handler), "__globals__", {}))
        forms += [values.form_of(hint)] * (len(given) if isinstance(given, tuple) else 1)
    if any(forms) and not all(forms):
        raise Failed(f"takes whole columns in only some parameters: annotate each with {COLUMN_TYPES}, or none")
    return [form for form in forms if form]
