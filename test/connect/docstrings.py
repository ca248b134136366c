"""Runs the examples in the docstrings of the installed client, and tells refusals from wrong answers."""

import contextlib
import doctest
import enum
import importlib
import io
import re
import warnings
from typing import Any, NamedTuple


class Verdict(enum.IntEnum):
    """The outcome of an example. That of a docstring is the greatest of its examples'."""

    EMPTY = 0  # no error, and nothing to compare
    PASSED = 1
    REORDERED = 2  # the same rows in another order, and nothing sorts them
    LAST_DIGITS = 3  # the same, but for the last digits of doubles
    PLAN = 4  # explain prints Weir's plan
    REFUSED = 5  # an error says that Weir lacks something
    FAILED = 6  # any other error
    DIFFERENT = 7  # another answer, without an error


class Outcome(NamedTuple):
    verdict: Verdict
    detail: str = ""


REFUSAL = re.compile(r"UNSUPPORTED_|NOT_SUPPORTED|NOT_IMPLEMENTED|is not supported|SQL_CONF_NOT_FOUND")
SORTS = re.compile(r"\.(sort|orderBy|sortWithinPartitions)\(|(?i:order by)")
WINDOWS = re.compile(r"Window[\s\\]*(\.partitionBy\([^)]*\)[\s\\]*)?\.orderBy")
FLAGS = doctest.ELLIPSIS | doctest.NORMALIZE_WHITESPACE  # as in PySpark's own runs


def find(module: str) -> dict[str, doctest.DocTest]:
    """Returns the docstrings with examples of a module in pyspark.sql, by names such as DataFrame.select."""
    found = doctest.DocTestFinder().find(importlib.import_module(f"pyspark.sql.{module}"), "m")
    return {test.name.removeprefix("m."): test for test in found if test.examples}


def examples(test: doctest.DocTest) -> list[doctest.Example]:
    return [example for example in test.examples if not example.options.get(doctest.SKIP)]


def judge(test: doctest.DocTest, **variables: Any) -> Outcome:
    worst, names, sorts = Outcome(Verdict.EMPTY), test.globs | variables | {"__name__": "__main__"}, False
    for example in examples(test):
        sorts_here = sorts or bool(SORTS.search(WINDOWS.sub("", example.source)))
        outcome = run(example, names, sorts_here)
        worst = max(worst, outcome, key=lambda o: o.verdict)
        if not example.want:  # later examples build on it
            sorts = sorts_here
            if outcome.verdict > Verdict.PASSED:
                break
    return worst


def run(example: doctest.Example, names: dict[str, Any], sorts: bool) -> Outcome:
    printed = io.StringIO()
    try:
        with contextlib.redirect_stdout(printed), warnings.catch_warnings():
            warnings.simplefilter("ignore")
            exec(compile(example.source, "<example>", "single"), names)
    except Exception as error:
        wanted = re.split(r":|\.\.\.|\n", example.exc_msg or "")[0].rpartition(".")[2]
        if wanted == type(error).__name__:
            return Outcome(Verdict.PASSED)
        verdict = Verdict.REFUSED if REFUSAL.search(str(error)) else Verdict.FAILED
        return Outcome(verdict, f"{example.source}{type(error).__name__}: {error}")
    got = printed.getvalue()
    if ".sleep(" in example.source or ".stop(" in example.source or ".start(" in example.source:
        got = ""  # In Spark the JVM prints the batches of a console, where doctest does not see them.
    if matches(example.want, got):
        return Outcome(Verdict.PASSED if example.want else Verdict.EMPTY)
    if ".explain(" in example.source:
        return Outcome(Verdict.PLAN)
    if not sorts and same_rows(example.want, got):
        return Outcome(Verdict.REORDERED)
    if rounded(example.want) == rounded(got) and re.search(r"\.\d{12}", example.want + got):
        return Outcome(Verdict.LAST_DIGITS)
    return Outcome(Verdict.DIFFERENT, f"{example.source}wanted:\n{example.want}got:\n{got}")


def matches(want: str, got: str) -> bool:
    return doctest.OutputChecker().check_output(want, got, FLAGS)


def rounded(text: str) -> str:
    """Rounds fractions to 11 digits, and drops the layout of a table."""
    text = re.sub(r"(\d+\.\d+)(\.\.\.)?", lambda number: f"{float(number[1]):.10e}", text)
    return re.sub(r"\s|\+[-+]+\+", "", text)


def split_rows(text: str) -> list[str]:
    """Returns the rows that show or collect has printed."""
    if not text.startswith("[Row("):
        return text.strip().split("\n") if text.startswith("+-") else [text]
    rows, depth = [""], 0
    for letter in text.strip()[1:-1]:
        depth += (letter == "(") - (letter == ")")
        if letter == "," and depth == 0:
            rows.append("")
        else:
            rows[-1] += letter
    return rows


def same_rows(want: str, got: str) -> bool:
    left = split_rows(got)
    for row in split_rows(want):
        found = next((other for other in left if matches(row, other)), None)
        if found is None:
            return False
        left.remove(found)
    return not left
