# mypy: allow-untyped-decorators
"""DataFrame methods with known answers, over the tables of chains.py. The long run checks the answers on Spark."""

import datetime
import math
from decimal import Decimal
from typing import Any

import pytest
from chains import namespace
from harness import Weir, rows
from pyspark.errors import AnalysisException, PySparkException
from pyspark.sql import Window, functions
from pyspark.sql.connect.session import SparkSession

# Each case is an expression, and then the names and the rows of its result, in their order.
CASES = """
u.select('s').filter('y > 0').sort('y')
s: c |  | a

u.sort(u.y.desc()).withColumn('y', -u.y).limit(2).select('Y')
Y: -10 | -3

t.join(u, t.id == u.y).drop(u.k).drop('x', 'y').sort('id')
id,k,s,s: 1,1,a,c | 3,2,None,

t.join(u, 'k', 'full').filter(u.y == 10).select(t.id, u.k, 'k').sort('id')
id,k,k: 1,1,1 | 2,1,1

t.alias('a').join(t.alias('b'), F.expr('a.id = b.k')).select('a.id', 'b.id').sort('b.id')
id,id: 1,1 | 1,2 | 2,3

t.groupBy('k').agg(F.sum(t.id + 1)).filter(F.count('*') > 1).sort('k')
k,sum((id + 1)): None,10 | 1,5

t.groupBy('k').count().sort(F.max('id'))
k,count: 1,2 | 2,1 | None,2

t.cube('k').count().sort(F.grouping('k'), 'k')
k,count: None,2 | 1,2 | 2,1 | None,5

t.sort(t.id.desc()).groupBy('k').agg(F.first('id')).sort('k')
k,first(id): None,4 | 1,2 | 2,3

t.sort(t.id.desc()).dropDuplicates(['k']).select('id').sort('id')
id: 2 | 3 | 4

t.withColumn('n', F.sum('id').over(W.orderBy('id').rowsBetween(-2, -1))).filter('id = 3').select('n')
n: 3

one.select((one.id + 2).alias('a'), F.expr('a * 2 b')).select('*', F.posexplode(F.array('a')).alias('p', 'v'))
a,b,p,v: 2,4,0,2

one.withColumn('a', F.explode(F.array('id', 'id'))).select().groupBy().count()
count: 2

one.toDF('a #.b').select(F.to_json(F.struct('*')).alias('j'), F.col('`a #.b`').cast('int'))
j,a #.b: {"a #.b":0},0

nested.select(F.to_json(nested.e.withField('b.d', F.lit(3)).dropFields('a', 'b.c')).alias('j'))
j: {"b":{"d":3}}

nested.select(F.array('e').getField('a').alias('v'), nested.e.b.c)
v,e.b.c: [1],2

nested.unionByName(one.selectExpr('id', 'struct(5 AS z, 7 AS a) AS e'), True).select('e.a', 'e.z', 'id').sort('a')
a,z,id: 1,None,None | 7,5,0

u.filter('y = 10').to(spark.createDataFrame([], 'y string, z int, K int').schema)
y,z,K: 10,None,1

u.groupBy().pivot('k').agg(F.sum('y').alias('n'), F.max('k'))
null_n,null_max(k),1_n,1_max(k),2_n,2_max(k): 1,None,10,1,3,2

u.filter("s = 'B'").unpivot('s', None, 'name', 'value').sort('name')
s,name,value: B,k,2 | B,y,None

u.filter("s >= 'a'").transpose('s')
key,a,c: k,1,None | y,10,1

t.crosstab('k', 's').sort('k_s')
k_s,a,b,null: 1,1,1,0 | 2,0,0,1 | null,2,0,0

t.select('id', 's').summary('count', 'mean', '50%', 'max')
summary,id,s: count,5,4 | mean,2.8,None | 50%,3,None | max,4,b

t.replace(0.5, float('nan'), 'x').dropna(thresh=4).groupBy().count()
count: 0

t.filter('id in (2, 3)').fillna({'s': '-', 'x': 9}).replace(2, 5).sort('id')
id,k,s,x: 3,5,-,-1.5 | 5,1,b,9.0

t.alias('t').filter('EXISTS (SELECT 1 FROM range(2) WHERE id = t.k)').select('id').sort('id')
id: 1 | 2

t.limit(2).select('id', u.filter(u.k == F.col('id').outer()).select(F.count('*')).scalar().alias('n')).sort('id')
id,n: 1,1 | 2,2

one.lateralJoin(spark.tvf.explode(F.array(F.col('id').outer() + 1)))
id,col: 0,1

one.nearestByJoin(u, F.abs(one.id + 4 - u.y), 2, 'exact', 'distance').select('y').sort('y')
y: 1 | 3

u.sort('y').select(u.colRegex('`(k|s)?+.+`')).zipWithIndex().offset(2)
y,index: 3,2 | 10,3

spark.sql('SELECT y FROM {u} WHERE y > 2 ORDER BY y', u=u)
y: 3 | 10

t.select(F.count(F.expr('*')))
count(1): 5

u.sort('y').select('y', F.row_number().over(W.orderBy(F.monotonically_increasing_id())).alias('n'))
y,n: None,1 | 1,2 | 3,3 | 10,4

u.select(F.sum(F.lag('y').over(W.orderBy('y'))).over(W.orderBy('y')).alias('n'))
n: None | None | 1 | 4

u.select('y', F.rank().over(W.partitionBy('k').orderBy(u.y.desc())).alias('n')).limit(3)
y,n: 1,1 | 10,1 | 3,1

u.withColumn('n', F.rank().over(W.partitionBy('k').orderBy(u.y.desc()))).dropDuplicates(['k']).agg(F.max('n'))
max(n): 1

u.select('s', 'y').sort(F.lit(2)).limit(1)
s,y: B,None

nested.select(F.to_json(F.transform(F.array('e'), lambda x: x.withField('z', x.a + 1).dropFields('b'))).alias('j'))
j: [{"a":1,"z":2}]

nested.select(F.transform(F.array(F.array('e')), lambda x: x.a).alias('v'), F.col('e.a').cast('string'))
v,CAST(e.a AS STRING): [[1]],1

u.groupBy().pivot('s', ['a', 'q']).agg(F.lit(1))
a,q: 1,None

u.limit(0).transpose('s')
key: k | y
"""

MISTAKES = {
    "t.select('nothing')": "UNRESOLVED_COLUMN.WITH_SUGGESTION",
    "t.select('id').alias('a').sort('k')": "UNRESOLVED_COLUMN.WITH_SUGGESTION",
    "t.join(u, 'k').select('s')": "AMBIGUOUS_REFERENCE",
    "t.join(t, t.id == t.k)": "AMBIGUOUS_COLUMN_REFERENCE",
    "t.select(u.k)": "CANNOT_RESOLVE_DATAFRAME_COLUMN",
    "t.drop(u.k)": "CANNOT_RESOLVE_DATAFRAME_COLUMN",
    "t.toDF('a')": "ASSIGNMENT_ARITY_MISMATCH",
    "t.join(u, 'id')": "UNRESOLVED_USING_COLUMN_FOR_JOIN",
    "t.union(u)": "NUM_COLUMNS_MISMATCH",
    "t.withColumn('n', F.sum('id'))": "MISSING_GROUP_BY",
    "t.select(F.row_number().over(W.partitionBy('k')))": "WINDOW_FUNCTION_FRAME_NOT_ORDERED",
    "t.select(F.rank().over(W.partitionBy('k')))": "WINDOW_FUNCTION_FRAME_NOT_ORDERED",
    "t.limit(-1)": "INVALID_LIMIT_LIKE_EXPRESSION.IS_NEGATIVE",
    "nested.select(nested.e.dropFields('a', 'b'))": "DATATYPE_MISMATCH.CANNOT_DROP_ALL_FIELDS",
}


def outcome(text: str, names: dict[str, Any]) -> str:
    try:
        frame = eval(text, names)
        return ",".join(frame.columns) + ": " + " | ".join(",".join(map(str, row)) for row in frame.collect())
    except PySparkException as error:
        return str(error.getCondition() if text in MISTAKES else error)


@pytest.mark.parametrize("engine", ["spark", pytest.param("real", marks=pytest.mark.long)])
def test_known_answers(engine: str, request: pytest.FixtureRequest) -> None:
    spark = request.getfixturevalue(engine)
    names = namespace(spark) | {"spark": spark, "one": spark.range(1)}
    names["nested"] = spark.createDataFrame([((1, (2,)),)], "e struct<a: int, b: struct<c: int>>")
    want = dict(case.split("\n") for case in CASES.strip().split("\n\n")) | MISTAKES
    assert {text: outcome(text, names) for text in want} == want
    t = names["t"]
    assert [row.id for row in t.sort(t.id.desc()).tail(2)] == [2, 1]
    assert t.approxQuantile("x", [0.0, 1.0], 0) == [-1.5, 2.0]
    assert t.cov("id", "k") == pytest.approx(-0.55)
    assert "a" in t.freqItems(["s"], 0.4).first()[0]
    assert t.withMetadata("k", {"unit": "kg"}).select("k").schema[0].metadata == {"unit": "kg"}
    assert t.filter(~t.k.isin([])).count() == 5
    spark.conf.set("spark.sql.ansi.enabled", "false")
    assert t.filter(~t.k.isin([])).count() == 3


def test_literals_come_back(spark: SparkSession) -> None:
    values: list[Any] = [None, True, -(2**31), -(2**63), 1e300, -math.inf, "it's \\ ${x} `\n", b"", b"\x00\xff"]
    values += [Decimal("-1.50"), Decimal("1E+3"), Decimal("1E-8"), datetime.date(1969, 12, 31)]
    values += [datetime.datetime(2026, 1, 2, 3, 4, 5, 6), datetime.timedelta(days=-1, microseconds=1)]
    assert rows(spark.range(1).select(*map(functions.lit, values))) == [tuple(values)]


def test_arguments_by_position(spark: SparkSession) -> None:
    assert rows(spark.sql("SELECT id - ? FROM range(4) WHERE id > ?", args=[1, 2])) == [(2,)]


def test_a_generator_runs_for_each_column_that_it_replaces(spark: SparkSession) -> None:
    twice = spark.range(1).select("id", "id").withColumn("id", functions.explode(functions.lit([1, 2])))
    assert rows(twice) == [(1, 1), (1, 2), (2, 1), (2, 2)]


def test_many_rows_keep_their_order(spark: SparkSession) -> None:
    shuffled = spark.range(5000).selectExpr("id", "id * 7919 % 5000 AS v", "id * 7919 % 50 AS k")
    ordered, by_key = shuffled.sort("v"), Window.partitionBy("k")
    for value, want in [
        (functions.first("v").over(by_key), "k"),
        (functions.last("v").over(by_key), "k + 4950"),
        (functions.collect_list("v").over(by_key), "sort_array(got)"),
        (functions.row_number().over(by_key.orderBy("k")), "v DIV 50 + 1"),
        (functions.rank().over(by_key.orderBy("k")), "1"),
        (functions.count("*").over(by_key), "100"),
    ]:
        assert ordered.withColumn("got", value).filter(f"got = {want}").count() == 5000, value
    assert rows(shuffled.dropDuplicates(["k"]).agg(functions.max("id"))) == [(49,)]
    elements = ordered.select(functions.explode(functions.lit([2, 0, 1])))
    assert [row.col for row in elements.collect()] == [2, 0, 1] * 5000


def test_generated_keys_depend_only_on_the_rows(spark: SparkSession) -> None:
    for key in functions.monotonically_increasing_id(), functions.row_number().over(Window.orderBy(functions.lit(1))):
        up, down = (numbers.distinct().withColumn("key", key) for numbers in (spark.range(99), spark.range(98, -1, -1)))
        assert rows(up) == rows(down)


SUBMITTED = """
from pyspark.sql import SparkSession
d = SparkSession.builder.getOrCreate().sql("SELECT 1 AS k, CAST(NULL AS string) AS s, 'a' AS t")
print(d.na.fill({"s": 0}).first().s, d.fillna(0, ["s"]).first().s, d.fillna("z", []).first().s)
print(d.na.drop(subset=[]).count(), d.dropna().count(), d.replace("a", "b", []).first().t)
print(*d.agg({"k": "mean"}).columns, *d.groupBy().agg({"*": "size"}).columns, *d.groupBy().sum("K").columns)
print(*d.select(d.k.cast("long").cast("string")).columns)
"""


def test_scripts_get_the_results_of_spark_submit(weir: Weir) -> None:
    (weir.folder / "job.py").write_text(SUBMITTED)
    assert weir.run("run", "job.py").splitlines() == ["0 None None", "1 0 a", "avg(k) count(1) sum(K)", "k"]


def test_errors_have_the_names_of_the_script(spark: SparkSession) -> None:
    with pytest.raises(AnalysisException, match="price is not in GROUP BY"):
        spark.range(1).toDF("price").select("price", functions.count("*")).collect()


def test_samples_do_not_depend_on_the_order_of_rows(spark: SparkSession) -> None:
    numbers = spark.range(1000)
    small, large = rows(numbers.randomSplit([1.0, 3.0], 7)[0]), rows(numbers.randomSplit([1.0, 3.0], 7)[1])
    assert sorted(small + large) == [(i,) for i in range(1000)]
    assert 190 < len(small) < 310
    assert rows(numbers.sort(numbers.id.desc()).sample(0.25, 7)) == small
    assert rows(numbers.sample(0.25, 8)) != small
    assert 1800 < numbers.sample(True, 2.0, 7).count() < 2200
    chosen = rows(numbers.selectExpr("id % 2 AS k").sampleBy("k", {1: 0.5}, 7))
    assert set(chosen) == {(1,)}
    assert 200 < len(chosen) < 300
