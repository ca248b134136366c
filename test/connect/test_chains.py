# mypy: allow-untyped-decorators
"""Random chains of DataFrame calls have Spark's schema and rows.

Spark's answers are kept in the user's cache folder, by the text of the chain. Spark starts only if one is missing.
CHAINS sets how many chains Spark must answer with rows, and CHAINS_SEED the first seed.
"""

import functools
import hashlib
import json
import os
from collections import Counter
from pathlib import Path
from typing import Any

import pyspark
import pytest
from chains import TABLES, Chain, namespace
from pyspark.errors import PySparkException
from pyspark.sql.connect.session import SparkSession

CACHE = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache")) / "weir" / "spark-chains"
# For five rows, Spark spends its time on compiling Java and on scheduling tasks.
CHEAP = {
    "spark.sql.shuffle.partitions": "1",
    "spark.sql.leafNodeDefaultParallelism": "1",
    "spark.sql.adaptive.enabled": "false",
    "spark.sql.codegen.wholeStage": "false",
    "spark.sql.codegen.factoryMode": "NO_CODEGEN",
    # With this cache, one chain can make Spark lose the plan id of a table, and refuse t.k in later chains.
    "spark.connect.session.planCache.enabled": "false",
}


def answer(text: str, names: dict[str, Any]) -> dict[str, Any]:
    names = dict(names)
    try:
        exec(text, names)
        table, schema = names["d"]._to_table()  # one request has both
    except PySparkException as error:
        if not error.getCondition() and type(error).__name__ != "AnalysisException":
            raise  # a lost connection is no answer
        return {"error": type(error).__name__, "message": str(error)[:300]}
    columns = [column.to_pylist() for column in table.columns]
    return {
        "schema": [[field.name, field.dataType.json(), field.nullable] for field in schema],
        "rows": sorted(repr([column[i] for column in columns]) for i in range(table.num_rows)),
    }


def differences(got: dict[str, Any], want: dict[str, Any]) -> list[str]:
    return [part for part in ("error", "schema", "rows") if got.get(part) != want.get(part)]


def test_the_comparison_sees_each_difference(spark: SparkSession) -> None:
    names = namespace(spark)
    want = answer("d = t.select('id')", names)
    for text, parts in {
        "t.sort(t.id.desc()).select('id')": [],
        "t.select('ID')": ["schema"],
        "t.select(t.id.cast('int'))": ["schema"],
        "t.select(F.when(t.id > 0, t.id).alias('id'))": ["schema"],
        "t.select('id').distinct()": ["rows"],
        "t.select('nothing')": ["error", "schema", "rows"],
    }.items():
        assert differences(answer("d = " + text, names), want) == parts, text


@pytest.mark.long
def test_chains_equal_spark(spark: SparkSession, request: pytest.FixtureRequest) -> None:
    @functools.cache
    def on_spark() -> dict[str, Any]:
        real = request.getfixturevalue("real")
        for key, value in CHEAP.items():
            real.conf.set(key, value)
        return namespace(real)

    def expected(text: str) -> dict[str, Any]:
        path = CACHE / hashlib.sha256(repr((pyspark.__version__, TABLES, text)).encode()).hexdigest()
        if not path.exists():
            CACHE.mkdir(parents=True, exist_ok=True)
            partial = path.with_suffix(f".{os.getpid()}")
            partial.write_text(json.dumps(answer(text, on_spark())))
            partial.rename(path)
        return json.loads(path.read_text())

    wanted, first = int(os.environ.get("CHAINS", "300")), int(os.environ.get("CHAINS_SEED", "0"))
    names, failures, seen = namespace(spark), [], Counter[str]()
    for seed in range(first, first + 2 * wanted):
        chain = Chain(seed, names)
        text = "\n".join(chain.lines)
        got, want = answer(text, names), expected(text)
        if want.get("message", "").startswith("[PLAN_VALIDATION_FAILED"):  # exceptAll of a column selected twice
            seen.update(bugs_of_spark=1)
            continue
        seen.update(compared=1, refused=int("error" in want))
        if parts := differences(got, want):
            failures.append(f"seed {seed} differs in {parts}:\n{text}\nWeir:  {got}\nSpark: {want}")
        if want.get("rows"):
            seen.update(answered=1, self_joins=int(".join(d." in text), duplicates=int(chain.duplicates))
        if seen["answered"] == wanted:
            break
    print(dict(seen))
    assert not failures, f"{len(failures)} chains differ:\n\n" + "\n\n".join(sorted(failures, key=len)[:20])
    assert seen["answered"] == wanted
    assert seen["bugs_of_spark"] <= wanted // 20
    assert min(seen["self_joins"], seen["duplicates"]) >= wanted // 10
