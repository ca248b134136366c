# mypy: allow-untyped-decorators
"""The client's own examples. With pytest -s, each test prints its counts and what has not passed."""

import collections
import doctest
import re
from collections.abc import Iterable

import docstrings
import pytest
from docstrings import Outcome, Verdict
from harness import Weir

FUNCTIONS = "functions.builtin"

# What public scripts call. All of it must pass.
USED = {
    FUNCTIONS: """abs array array_contains asc avg broadcast coalesce col collect_list collect_set concat concat_ws
        count countDistinct current_date current_timestamp date_add date_format date_sub date_trunc datediff dayofmonth
        dayofweek dense_rank desc explode explode_outer expr first floor from_json from_unixtime get_json_object
        greatest initcap lag last lead least length lit lower lpad max md5 min month ntile quarter rand rank
        regexp_extract regexp_replace round row_number sha2 size split stddev struct substring sum to_date to_json
        to_timestamp trim udf unix_timestamp upper weekofyear when window year""",
    "dataframe": """agg alias collect columns count createOrReplaceTempView crossJoin distinct drop dropDuplicates
        dropna dtypes fillna filter first groupBy head isEmpty join limit printSchema schema select selectExpr show
        sort take toDF union unionByName withColumn withColumnRenamed""",
    "column": "alias asc between cast contains desc getItem isNotNull isNull isin like otherwise over rlike when",
}

# These give another value, as the manual says.
DOCUMENTED = {
    "approx_count_distinct": "it is exact",
    "cot": "the last digit",
    "tan": "the last digit",
    "kurtosis": "the last digit",
    "DataFrame.randomSplit": "other random rows",
    "DataFrame.sample": "other random rows",
    "DataFrame.sampleBy": "other random rows",
    "DataFrameStatFunctions.sampleBy": "other random rows",
}

# Sail 0.7.2 passes so many with Python's plain runner, which takes no other order of rows.
SAIL = {FUNCTIONS: 418, "dataframe": 83}
LEAVES_STATE = re.compile(r"(?i)conf\.set|catalog|create |view\(|table\(|writeTo|register")


def judge_all(weir: Weir, tests: dict[str, doctest.DocTest]) -> dict[str, Outcome]:
    own = [n for n, test in tests.items() if any(LEAVES_STATE.search(e.source) for e in docstrings.examples(test))]
    outcomes: dict[str, Outcome] = {}
    for i, names in enumerate([[name for name in tests if name not in own], *([name] for name in own)]):
        lake = weir.lake / str(i)
        lake.mkdir()
        with Weir(weir.folder, lake, weir.env).session() as spark:
            outcomes |= {name: docstrings.judge(tests[name], spark=spark) for name in names}
    counts = collections.Counter(outcome.verdict for outcome in outcomes.values())
    print(f"{len(outcomes)} docstrings:", ", ".join(f"{counts[v]} {v.name.lower()}" for v in Verdict))
    for name in having(outcomes, (v for v in Verdict if v > Verdict.PASSED)):
        print(f"--- {name} {outcomes[name].verdict.name} {DOCUMENTED.get(name, '')}\n{outcomes[name].detail}")
    return outcomes


def having(outcomes: dict[str, Outcome], verdicts: Iterable[Verdict]) -> list[str]:
    wanted = set(verdicts)
    return [name for name, outcome in outcomes.items() if outcome.verdict in wanted]


@pytest.mark.parametrize("module", USED)
def test_what_scripts_use(weir: Weir, module: str) -> None:
    found, prefix = docstrings.find(module), {"dataframe": "DataFrame.", "column": "Column."}.get(module, "")
    outcomes = judge_all(weir, {prefix + name: found[prefix + name] for name in USED[module].split()})
    assert having(outcomes, (v for v in Verdict if v > Verdict.REORDERED)) == []


@pytest.mark.long
@pytest.mark.parametrize(
    "module", [*USED, "window", "group", "catalog", "readwriter", "tvf", "udf", "pandas.functions", "pandas.group_ops"]
)
def test_nothing_differs_silently(weir: Weir, module: str) -> None:
    outcomes = judge_all(weir, docstrings.find(module))
    assert [name for name in having(outcomes, [Verdict.DIFFERENT]) if name not in DOCUMENTED] == []
    assert len(having(outcomes, [Verdict.EMPTY, Verdict.PASSED])) > SAIL.get(module, 0)


REFUSE = ">>> raise OSError('[UNSUPPORTED_FEATURE] no')\n"
TABLE = r"print('+-+\n|2|\n|1|')"


@pytest.mark.parametrize(
    "text, verdict",
    [
        (">>> 1\n1", Verdict.PASSED),
        (">>> 1\n2", Verdict.DIFFERENT),
        (">>> 1  # doctest: +SKIP\n2", Verdict.EMPTY),
        (">>> 1 / 0\n2", Verdict.FAILED),
        (">>> 1 / 0\nTraceback (most recent call last):\nZeroDivisionError: ...", Verdict.PASSED),
        (">>> 1 / 0\nTraceback (most recent call last):\nKeyError: ...", Verdict.FAILED),
        (">>> 1\nTraceback (most recent call last):\nKeyError: ...", Verdict.DIFFERENT),
        (REFUSE + ">>> 1\n2", Verdict.REFUSED),
        (REFUSE + "1\n>>> 1\n2", Verdict.DIFFERENT),
        (f">>> {TABLE}\n+-+\n|1|\n|2|", Verdict.REORDERED),
        (f">>> {TABLE}\n+-+\n|1|\n|1|", Verdict.DIFFERENT),
        (f">>> {TABLE}\n+-+\n|1|", Verdict.DIFFERENT),
        (f">>> [].sort()\n>>> {TABLE}\n+-+\n|1|\n|2|", Verdict.DIFFERENT),
        (">>> print('[Row(a=1), Row(a=2)]')\n[Row(a=2), Row(a=1)]", Verdict.REORDERED),
        (">>> print('[Row(a=[1, 2])]')\n[Row(a=[2, 1])]", Verdict.DIFFERENT),
    ],
)
def test_the_runner_tells_outcomes_apart(text: str, verdict: Verdict) -> None:
    assert docstrings.judge(doctest.DocTestParser().get_doctest(text, {}, "t", None, 0)).verdict == verdict
