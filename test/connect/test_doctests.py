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
from pyspark.sql.connect.session import SparkSession

FUNCTIONS = "functions.builtin"

# What 34 public scripts call, by module and class. All of it must pass, except for UNMET.
USED = {
    FUNCTIONS: {
        "": """avg broadcast coalesce col collect_set concat_ws count create_map current_date current_timestamp
        date_trunc datediff dayofweek desc explode_outer first floor from_json from_unixtime get_json_object hour
        input_file_name last length lit lower max min month now percentile_approx round row_number sha2 sum to_date
        to_timestamp trim udf when window year"""
    },
    "dataframe": {
        "DataFrame.": """__getattr__ agg alias cache coalesce collect columns count createOrReplaceTempView distinct
        drop dropDuplicates dropna exceptAll explain filter groupBy isEmpty join limit printSchema repartition select
        selectExpr show sort withColumn withColumnRenamed withColumns write"""
    },
    "column": {"Column.": "__getitem__ alias asc between cast desc isNotNull isNull isin otherwise over when"},
    "window": {"Window.": "orderBy partitionBy"},
    "group": {"GroupedData.": "agg"},
    "readwriter": {
        "DataFrameReader.": "csv format json load option parquet schema",
        "DataFrameWriter.": "format json mode option parquet partitionBy save",
    },
    "session": {"SparkSession.": "createDataFrame read sql table"},
}

# The examples of these print Spark's plan or its partition ids, or use the type TIME.
UNMET = {
    "hour": Verdict.REFUSED,
    "DataFrame.cache": Verdict.PLAN,
    "DataFrame.explain": Verdict.PLAN,
    "DataFrame.coalesce": Verdict.REFUSED,
    "DataFrame.repartition": Verdict.REFUSED,
}
STREAMS = ["DataFrame.withWatermark", "DataFrame.writeStream"]  # are used too, but sleep and need a cluster

# These give another value, as the manual says.
DOCUMENTED = {
    "approx_count_distinct": "it is exact",
    "DataFrame.observe": "its action is refused, so the observation stays empty",
    "DataFrame.randomSplit": "other random rows",
    "DataFrame.sample": "other random rows",
    "DataFrame.sampleBy": "other random rows",
    "DataFrameStatFunctions.sampleBy": "other random rows",
}

# Sail 0.7.2 passes so many with Python's plain runner. Here unsorted rows may have any order, since that varies.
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
    found = docstrings.find(module)
    used = [prefix + name for prefix, names in USED[module].items() for name in names.split()]
    outcomes = judge_all(weir, {name: found[name] for name in used})
    unmet = {name: outcome.verdict for name, outcome in outcomes.items() if outcome.verdict > Verdict.REORDERED}
    assert unmet == {name: UNMET[name] for name in used if name in UNMET}


@pytest.mark.long
@pytest.mark.parametrize(  # Other examples of session replace or stop the session.
    "module", [*(m for m in USED if m != "session"), "catalog", "tvf", "udf", "pandas.functions", "pandas.group_ops"]
)
def test_nothing_differs_silently(weir: Weir, module: str) -> None:
    outcomes = judge_all(weir, {name: test for name, test in docstrings.find(module).items() if name not in STREAMS})
    assert set(having(outcomes, [Verdict.DIFFERENT])) == DOCUMENTED.keys() & outcomes.keys()
    assert len(having(outcomes, [Verdict.EMPTY, Verdict.PASSED, Verdict.REORDERED])) > SAIL.get(module, 0)


@pytest.mark.long
@pytest.mark.parametrize("name", STREAMS)
def test_examples_that_start_a_stream(streaming: SparkSession, name: str) -> None:
    assert docstrings.judge(docstrings.find("dataframe")[name], spark=streaming) == Outcome(Verdict.PASSED)


REFUSE = ">>> raise OSError('[UNSUPPORTED_FEATURE] no')\n"
TABLE = r"print('+-+\n|2|\n|1|')"


@pytest.mark.parametrize(
    "text, verdict",
    [
        (">>> 1\n1", Verdict.PASSED),
        (">>> 1\n2", Verdict.DIFFERENT),
        (">>> 0.1 + 0.2\n0.3", Verdict.LAST_DIGITS),
        (">>> 0.1 + 0.2\n0.300000001", Verdict.DIFFERENT),
        (">>> 0.1 + 0.2\n-0.3", Verdict.DIFFERENT),
        (">>> 0.3\n0.30", Verdict.DIFFERENT),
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
