"""Makes random chains of DataFrame calls, as Python text that runs on any session and has one right answer."""

import random
from datetime import date
from decimal import Decimal
from typing import Any

from pyspark.errors import AnalysisException
from pyspark.sql import Window, functions

TABLES: dict[str, tuple[list[Any], str]] = {
    "t": (
        [(1, 1, "a", 0.5), (2, 1, "b", None), (3, 2, None, -1.5), (4, None, "a", 2.0), (4, None, "a", 2.0)],
        "id long not null, k int, s string, x double",
    ),
    "u": ([(1, "a", 10), (2, "B", None), (2, "", 3), (None, "c", 1)], "k long, s string not null, y int"),
    "w": (
        [
            (1, Decimal("1.25"), date(2024, 2, 29), [2, None]),
            (2, Decimal("-20.50"), None, []),
            (2, None, date(1999, 12, 31), None),
            (3, Decimal("1.25"), date(2024, 2, 29), [1]),
        ],
        "k int not null, x decimal(6,2), day date, v array<int>",
    ),
}
NAMES = ["id", "k", "s", "x", "y", "K", "v", "a b", "k#1"]
JOINS = ["inner", "left", "right", "full", "semi", "anti"]


def namespace(spark: Any) -> dict[str, Any]:
    """Returns the names that a chain uses."""
    return {"F": functions, "W": Window} | {name: spark.createDataFrame(*table) for name, table in TABLES.items()}


class Chain:
    """Lines that assign to d. The session tells the columns so far, and a line that it refuses is the last."""

    def __init__(self, seed: int, names: dict[str, Any]) -> None:
        self.random = random.Random(seed)
        self.types: list[tuple[str, str]] = []
        self.lines: list[str] = []
        self.duplicates = False
        names = dict(names)
        steps = [self.project, self.rename, self.keep, self.group, self.window, self.combine, self.top] * 2
        for step in [self.start, *self.random.sample([*steps, self.join, self.join], self.random.randint(2, 6))]:
            self.lines.append(step())
            try:
                exec(self.lines[-1], names)
                self.types = names["d"].dtypes
            except AnalysisException:
                break
            self.duplicates |= len(self.unique()) < len(self.types)
            if not self.types:
                break

    def pick(self, *choices: Any) -> Any:
        return self.random.choice(choices)

    def unique(self) -> list[tuple[str, str]]:
        lower = [name.lower() for name, _ in self.types]
        return [(name, kind) for name, kind in self.types if lower.count(name.lower()) == 1]

    def name(self) -> str:
        """Returns the name of a column, which is rarely an ambiguous one."""
        return self.pick(*(self.unique() * 12 + self.types))[0]

    def column(self, *kinds: str, otherwise: str = "") -> str:
        names = [name for name, kind in self.unique() if kind.startswith(kinds)] if kinds else [self.name()]
        if not names:
            return otherwise
        name = self.pick(*names)
        is_attribute = name.isidentifier() and name != "count"
        return f"d.{name}" if is_attribute and self.pick(True, False) else f"F.col({f'`{name}`'!r})"

    def number(self) -> str:
        return self.column("int", "bigint", "double", "decimal", otherwise="F.lit(2.5)")

    def condition(self) -> str:
        a, b, c = self.number(), self.number(), self.column()
        return self.pick(f"({a} > 1)", f"{c}.isNotNull()", f"(({a} <= {b}) | {c}.isNull())", f"(~{a}.isin(2, 3))")

    def value(self) -> str:
        a, b, s = self.number(), self.number(), self.column("string", otherwise="F.lit('z')")
        day = self.column("date", otherwise="F.to_date(F.lit('2026-01-31'))")
        array = self.column("array", otherwise=f"F.array({a}, {b})")
        return self.pick(
            self.pick(f"F.year({day})", f"F.date_add({day}, 1)", f"F.date_format({day}, 'yyyy-MM')"),
            self.pick(f"F.size({array})", f"F.get({array}, 0)", f"F.sort_array({array})"),
            self.pick(f"F.round({a})", f"F.abs({a})", f"({a} / 4)", f"F.greatest({a}, {b})"),
            self.pick(f"F.length({s})", f"F.concat_ws('-', {s}, {a})", f"{s}.substr(1, 2)", f"{s}.contains('a')"),
            f"F.when({self.condition()}, {a}).otherwise({b})",
            f"({a} + {b})",
            f"({a} * 2)",
            f"F.coalesce({a}, F.lit(-1))",
            f"F.when({self.condition()}, {a})",
            f"F.upper({s})",
            f"{a}.cast('string')",
            f"{a}.eqNullSafe({b})",
            "F.lit(7)",
        )

    def start(self) -> str:
        return "d = " + self.pick(*TABLES)

    def project(self) -> str:
        name, value = self.pick(*NAMES), self.value()
        return "d = d." + self.pick(
            f"select({self.column()}, {self.value()}, {value}.alias({name!r}))",
            f"select('*', {value}.alias({name!r}))",
            f"select({self.column()}, d['*'])",
            f"withColumn({name!r}, {value})",
            f"withColumn({name!r}, F.explode(F.array({value}, {value})))",
            f"select(F.struct({self.column()}, {value}.alias('f{len(self.lines)}')).alias('e')).select('e.*')",
        )

    def rename(self) -> str:
        return "d = d." + self.pick(
            f"withColumnRenamed({self.name()!r}, {self.pick(*NAMES)!r})",
            f"toDF(*{[self.pick(*NAMES) for _ in self.types]})",
            f"drop({self.pick(*NAMES)!r})",
            f"drop({self.column()})",
            "alias('q').select('q.*')",
        )

    def keep(self) -> str:
        name = self.name()
        quoted = f"`{name}`"
        return "d = d." + self.pick(
            f"filter({self.condition()})",
            f"filter({quoted + ' IS NOT NULL'!r})",
            f"select({self.column()}).filter({self.condition()})",
            "distinct()",
            f"dropDuplicates([{name!r}]).select({quoted!r})",
            f"dropna(subset=[{quoted!r}])",
            f"fillna({self.pick(0, 'none')!r})",
        )

    def group(self) -> str:
        keys, total = self.pick("groupBy", "groupBy", "rollup"), f"F.{self.pick('sum', 'min', 'max')}({self.number()})"
        return "d = d." + self.pick(
            f"{keys}({self.column()}).agg({total}, F.count('*').alias({self.pick(*NAMES)!r}))",
            f"groupBy({self.condition()}.alias('v')).count()",
            f"agg({total}.alias('k'), F.countDistinct({self.column()}))",
            f"withColumn('p', {self.number()}).groupBy({self.column()}).pivot('p', [1, 2]).count()",
        )

    def window(self) -> str:
        function = self.pick("F.rank()", "F.dense_rank()", f"F.sum({self.number()})", "F.count('*')")
        window = f"W.partitionBy({self.column()}).orderBy({self.column()}.{self.pick('asc', 'desc')}())"
        return f"d = d.withColumn({self.pick(*NAMES)!r}, {function}.over({window}))"

    def combine(self) -> str:
        method = self.pick("union", "intersect", "intersectAll", "subtract", "exceptAll", "unionByName")
        if method == "unionByName":
            return f"d = d.unionByName(d.select(F.lit(1).alias('n'), {self.column()}), allowMissingColumns=True)"
        return f"d = d.{method}(d.filter({self.condition()}))"

    def top(self) -> str:
        names = [f"c{i}" for i in range(len(self.types))]
        keys = [f"F.{self.pick('asc', 'desc', 'asc_nulls_last')}({name!r})" for name in names]
        self.random.shuffle(keys)
        cut = self.pick("limit(3)", "offset(1)", "offset(1).limit(2)")
        return f"d = d.toDF(*{names}).sort({', '.join(keys)}).{cut}.toDF(*{[name for name, _ in self.types]})"

    def join(self) -> str:
        how, name = self.pick(*JOINS), self.name()
        left, right = f"F.col({f'l.`{name}`'!r})", f"F.col({f'r.`{name}`'!r})"
        aliased = f"d = d.alias('l').join(d.alias('r'), {left} == {right}, {how!r})"
        both = how not in ("semi", "anti")
        return self.pick(
            aliased + (self.pick("", f".select('r.*', {left})", f".drop({right})") if both else ""),
            f"d = d.join(d.filter({self.condition()}), [{name!r}], {how!r})",
            f"d = d.join(d.groupBy({f'`{name}`'!r}).count(), [{name!r}], {how!r})",
            f"e = u.filter('y > 0'); d = d.withColumn('j', {self.number()}); d = d.join(e, d.j == e.k, {how!r})"
            + (self.pick("", ".drop(e.k)", ".select(d['*'], e.s)") if both else ""),
        )
