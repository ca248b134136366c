"""Loads a function, and calls it for batches."""

from __future__ import annotations

import inspect
from collections.abc import Callable
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc

from . import values
from .errors import Failed, Mismatch, Raised
from .handler import bind, describe, find_handler, loading, parameter_names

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
        with loading(declaration):
            self.load(declaration)

    def load(self, declaration: dict[str, Any]) -> None:
        names = parameter_names(declaration)
        self.handler = find_handler(declaration)
        self.forms = column_forms(self.handler, len(names))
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
            raise Raised(f"the function {self.name} raised {describe(error, self.folder)}") from None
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


class PySparkFunction(Function):
    """A UDF of a PySpark script. The types of its arguments can differ from call to call."""

    def load(self, declaration: dict[str, Any]) -> None:
        from .spark import UDF

        self.name, self.udf = declaration["pyspark"]["name"], UDF(declaration["pyspark"], self.type)

    def compute(self, batch: pa.RecordBatch) -> pa.Array:
        self.arguments = None
        return self.udf.compute(batch.column(0))


def load_function(declaration: dict[str, Any], result: bytes) -> Function:
    return (PySparkFunction if "pyspark" in declaration else Function)(declaration, result)


def column_forms(handler: Callable[..., Any], count: int) -> list[values.Form]:
    """Returns how a vectorized function gets each column, or nothing for a function of one row."""
    bound = bind(handler, count)
    if bound is None:
        return []
    forms: list[values.Form | None] = []
    for name, given in bound.arguments.items():
        hint = bound.signature.parameters[name].annotation
        if isinstance(hint, str):
            hint = eval(hint, getattr(inspect.unwrap(handler), "__globals__", {}))
        forms += [values.form_of(hint)] * (len(given) if isinstance(given, tuple) else 1)
    if any(forms) and not all(forms):
        raise Failed(f"takes whole columns in only some parameters: annotate each with {COLUMN_TYPES}, or none")
    return [form for form in forms if form]
