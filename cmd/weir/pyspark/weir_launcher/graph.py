"""The statements of SQL that a project's pipelines in Python declare, and the exchange with weir about them.

weir and this process ask each other questions, in lines of JSON. Whoever waits for an answer serves the other's
questions meanwhile: to translate a DataFrame, weir needs the columns of its inputs, and so asks for their statements.
Package project/pypipeline is the other side.
"""

from __future__ import annotations

import base64
import json
import os
import re
import sys
import traceback
from collections.abc import Callable
from typing import Any

from pyspark.errors import AnalysisException

REQUESTS, REPLIES = open(3, encoding="utf-8"), open(4, "w", encoding="utf-8")
ROOT = os.getcwd()  # the project's folder
handlers: dict[str, Callable[..., Any]] = {}


class UnknownInput(AnalysisException):  # type: ignore[misc, unused-ignore]
    """The columns of a table cannot be found."""

    table = ""


class TooEarly(BaseException):
    """A function needs the columns of a table, which a later file may declare. No `except Exception` catches this."""


def send(**message: Any) -> None:
    print(json.dumps(message), file=REPLIES, flush=True)


def serve() -> Any:
    """Answers questions until an answer arrives, and returns that."""
    while line := REQUESTS.readline():
        message = json.loads(line)
        if "ask" not in message:
            return message
        send(answer=handlers[message["ask"]](**message["with"]))
    os._exit(0)  # threads of the user's code must not keep the process alive


def ask(question: str, **arguments: Any) -> Any:
    if Statement.early and "relation" in arguments:
        raise TooEarly
    for name in ("relation", "expression"):
        if name in arguments:
            arguments[name] = base64.b64encode(arguments[name].SerializeToString()).decode()
    send(ask=question, pipeline=Statement.current.pipeline, **arguments)
    reply = serve()
    if "error" in reply:
        error = (UnknownInput if "input" in reply else AnalysisException)(reply["error"])
        error.table = reply.get("input")
        raise error
    return reply["answer"]


def relative(file: str) -> str:
    return os.path.relpath(file, ROOT)


def location(path: str) -> str:
    """Returns a path as connectors take it. Hadoop writes a local one as file:/folder."""
    return re.sub(r"^file:/+", "/", path)


def text(value: object) -> str:
    """Returns a string literal."""
    return "'" + str(value).replace("\\", "\\\\").replace("'", "\\'") + "'"


def quoted(name: str) -> str:
    return "`" + name.replace("`", "``") + "`"


def parts_of(table: str) -> list[str]:
    return table.replace("`", "").split(".")


def table_name(table: str) -> str:
    return ".".join(map(quoted, parts_of(table)))


class Statement:
    """A statement that defines a dataset or writes to one. Its SQL is made when it is first needed.

    The statement of a file that is being run has no SQL. It only gives the others their place.
    """

    all: list[Statement] = []
    current: Statement  # whose Python is running
    early = False  # that is a function which is called when it is declared
    files: dict[str, int] = {}  # the pipeline of each file
    finished: set[str] = set()  # the files that have run, and declare nothing if they are imported afterwards
    faults: list[dict[str, Any]] = []

    def __init__(self, name: str, write: Callable[[], str] = str, around: str = "", temporary: bool = False) -> None:
        """around is the statement up to its query. It is used if the query cannot be written."""
        self.name, self.write, self.around, self.temporary = name, write, around, temporary
        self.sql: str | None = None
        self.begun = False
        owner = getattr(Statement, "current", None)
        self.file: str = owner.file if owner else ""
        self.line: int = owner.line if owner else 1
        if owner and owner.write is str:
            calls = traceback.walk_stack(None)
            places = ((f.f_code.co_filename, line) for f, line in calls if f.f_code.co_name == "<module>")
            self.file, self.line = next((place for place in places if place[0] in self.files), (self.file, 1))
        if write is not str and (self.file not in self.finished or owner and owner.begun):
            self.all.append(self)

    @property
    def pipeline(self) -> int:
        return self.files[self.file]

    def key(self, schemas: list[str]) -> str:
        """Returns the name of its dataset in the lake."""
        parts = parts_of(self.name.lower())
        if len(parts) == 3 or len(parts) == 2 and parts[0] == "live":
            del parts[0]
        if len(parts) == 1 and not self.temporary:
            parts.insert(0, schemas[self.pipeline].lower())
        return ".".join(parts).removeprefix("default.")

    def run(self, function: Callable[[], Any]) -> Any:
        before, Statement.current = getattr(Statement, "current", self), self
        try:
            return function()
        finally:
            Statement.current = before

    def result(self) -> str | None:
        """Returns its SQL, or None after a mistake or within a cycle."""
        if not self.begun:
            self.begun = True
            try:
                self.sql = self.run(self.write)
            except UnknownInput as error:
                # The compiler says best what is wrong with that table, and knows when it only cannot be checked.
                self.sql = f"{self.around} SELECT * FROM {error.table}"
                self.report(error, only_input=True)
            except Exception as error:
                self.report(error)
        return self.sql

    def report(self, error: BaseException, only_input: bool = False) -> None:
        """Notes a mistake at the innermost line of a pipeline that led to it."""
        places = [(call.f_code.co_filename, line) for call, line in traceback.walk_tb(error.__traceback__)]
        places += [(error.filename or "", error.lineno or 1)] if isinstance(error, SyntaxError) else []
        file, line = next((place for place in reversed(places) if place[0] in self.files), (self.file, self.line))
        message = str(error) if isinstance(error, AnalysisException) else f"{type(error).__name__}: {error}"
        self.faults.append({"file": relative(file), "line": line, "text": message, "fallback": only_input})

    def describe(self) -> dict[str, Any]:
        return {"file": relative(self.file), "line": self.line, "pipeline": self.pipeline, "sql": self.result() or ""}


def declared(function: Callable[[], Any], statement: Statement) -> Callable[[], Any]:
    """Returns what gives the DataFrame of a function.

    Spark calls the function at once, so it sees the current values of a loop's variables. Databricks calls it after
    all files have run, so it may use later names and the columns of its inputs. This tries both, in that order.
    """
    count = len(Statement.all)
    Statement.early = True
    try:
        frame = statement.run(function)
        return lambda: frame
    except (Exception, TooEarly):
        del Statement.all[count:]
        return function
    finally:
        Statement.early = False


def local_modules() -> list[str]:
    """Returns the files of all modules that were imported."""
    files = (getattr(module, "__dict__", {}).get("__file__") for module in list(sys.modules.values()))
    return [file for file in files if isinstance(file, str)]
