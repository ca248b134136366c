"""Compares the SQL server with the PostgreSQL in WEIR_POSTGRES, through SQLAlchemy and pandas.

Arguments: PORT [SEED [QUERIES]].
"""

import math
import operator
import os
import random
import sys
from collections.abc import Callable
from decimal import Decimal
from pathlib import Path
from typing import Any

import pandas
import psycopg
import sqlalchemy as sa

CASES = Path(__file__).parents[3] / "cmd/weir-sql/testdata/operators.txt"
TYPES: dict[str, Any] = {
    "id": sa.Integer(),
    "i": sa.Integer(),
    "b": sa.BigInteger(),
    "f": sa.Float(),
    "n": sa.Numeric(),
    "m": sa.Numeric(12, 4),
    "s": sa.Text(),
}
TABLE = sa.table("compared", *(sa.column(name, of) for name, of in TYPES.items()))
TEXTS = ["", "a", "a_b", "a%b", "a\\b", "A.B", "a\nb", "é", "axb"]


class Generator(random.Random):
    """Makes rows and Core expressions. Only exact numbers are compared with each other, sorted or rounded."""

    def one(self, *makers: Callable[[], Any]) -> Any:
        return self.choice(makers)()

    def decimal(self, places: int) -> Decimal:
        return Decimal(self.randint(-(10 ** (places + 3)), 10 ** (places + 3))).scaleb(-places)

    def frame(self) -> pandas.DataFrame:
        rows = []
        for key in range(40):
            integers = [self.randint(-9, 9), self.randint(-999, 999)]
            values = [*integers, self.uniform(-1e3, 1e3), self.decimal(7), self.decimal(4), self.choice(TEXTS)]
            rows.append([key, *(None if self.random() < 0.1 else value for value in values)])
        return pandas.DataFrame(rows, columns=list(TYPES), dtype=object)

    def divisor(self, x: Any) -> Any:
        return x if self.random() < 0.1 else sa.func.nullif(x, 0, type_=x.type)

    def integer(self, depth: int) -> Any:
        if depth == 0:
            return self.choice([TABLE.c.i, TABLE.c.b, sa.literal(self.randint(1, 9))])
        a, b = self.integer(depth - 1), self.integer(0)
        return self.choice([a + b, a - b, a * b, a // self.divisor(b), a % self.divisor(b)])

    def exact(self, depth: int) -> Any:
        if depth == 0:
            return self.choice([TABLE.c.n, TABLE.c.m, sa.literal(self.decimal(5)), sa.cast(TABLE.c.b, sa.Numeric)])
        a, b = self.exact(depth - 1), self.exact(0)
        return self.one(
            lambda: self.choice([a + b, a - b, a * b, a // self.divisor(b), a * self.integer(0)]),
            lambda: self.choice([sa.cast(a, sa.Numeric), sa.func.coalesce(a, b), sa.cast(TABLE.c.f, sa.Numeric)]),
            lambda: sa.func.round(a, self.randint(0, 6), type_=sa.Numeric),
            lambda: sa.case((self.condition(0), a), else_=b),
        )

    def number(self, depth: int) -> Any:
        a, b = (self.choice([self.integer(d), self.exact(d), TABLE.c.f]) for d in (depth, 0))
        return self.choice([a, a * b, a / self.divisor(b), sa.cast(a, sa.Float) * self.random()])

    def condition(self, depth: int) -> Any:
        compare, s = self.choice([operator.lt, operator.ge, operator.eq, operator.ne]), TABLE.c.s
        return self.one(
            lambda: compare(self.integer(depth), self.integer(0)),
            lambda: compare(self.exact(depth), self.exact(0)),
            lambda: compare(sa.tuple_(TABLE.c.i, TABLE.c.b), sa.tuple_(self.integer(0), self.integer(0))),
            lambda: self.choice([s.like, s.ilike, s.not_like])(self.choice(["a\\_b", "a_b", "%\\%%", "a\\\\b", s])),
            lambda: s.contains(self.choice(TEXTS), autoescape=self.random() < 0.5),
            lambda: s.regexp_match(self.choice(["a.b", "^\\w+$", "\\.", "a\\y"]), flags=self.choice([None, "i"])),
        )

    def query(self) -> Any:
        key = self.choice([sa.asc, sa.desc])(self.choice([TABLE.c.i + self.integer(1), TABLE.c.n, TABLE.c.s]))
        mean = sa.func.sum(self.choice([self.integer(1), self.exact(1)])) // sa.func.count()
        return self.one(
            lambda: sa.select(TABLE.c.id, self.number(2), self.condition(1)).order_by(TABLE.c.id),
            lambda: sa.select(TABLE.c.id, self.number(1)).where(self.condition(1)).order_by(key, TABLE.c.id),
            lambda: sa.select(mean, sa.func.max(self.number(1))).group_by(TABLE.c.s).order_by(TABLE.c.s.desc()),
        )


def answer(engine: sa.Engine, query: Any) -> list[Any]:
    """Returns the values of all rows, or the SQLSTATE."""
    try:
        with engine.connect() as c:
            return [value for row in c.execute(query) for value in row]
    except sa.exc.DBAPIError as e:
        return [getattr(e.orig, "sqlstate", None) or getattr(e.orig, "pgcode", None)]


def close(a: Any, b: Any) -> bool:
    if isinstance(a, float | Decimal) and isinstance(b, float | Decimal):
        return math.isclose(a, b, rel_tol=1e-13, abs_tol=1e-15)
    return bool(a == b)


def check_cases(url: str) -> None:
    """Checks that the results which the Go tests expect are PostgreSQL's."""
    with psycopg.connect(url) as c, c.transaction(force_rollback=True):
        create, *cases = (line for line in CASES.read_text().splitlines() if line and not line.startswith("#"))
        c.execute(create)
        for query, _, want, _ in ((case + " ").split(" => ") for case in cases):
            try:
                with c.transaction():
                    result: Any = c.execute(query).pgresult
                got = "|".join((result.get_value(0, i) or b"").decode() for i in range(result.nfields))
            except psycopg.Error as e:
                got = f"error {e.sqlstate}"
            assert got == want, f"{query}: PostgreSQL gives {got}, not {want}"


def main(port: int, seed: int = 1, queries: int = 400) -> int:
    urls = [f"postgres://me@127.0.0.1:{port}/lake", os.environ["WEIR_POSTGRES"]]
    check_cases(urls[1])
    generator, different, failing = Generator(seed), 0, 0
    for driver in ("psycopg", "psycopg2"):
        weir, postgres = (sa.create_engine(url.replace("postgres", f"postgresql+{driver}", 1)) for url in urls)
        frame = generator.frame()
        for engine in (weir, postgres):
            frame.to_sql(TABLE.name, engine, index=False, if_exists="replace", dtype=TYPES)
            assert answer(engine, sa.select(TABLE).order_by(TABLE.c.id)) == list(frame.to_numpy().flat), engine
        with weir.connect() as c:
            detail = c.execute(sa.text(f"describe detail {TABLE.name}")).mappings().one()
            assert detail["numFiles"] == 1, detail
        for _ in range(queries // 2):
            query = generator.query().select_from(TABLE)
            got, want = answer(weir, query), answer(postgres, query)
            failing += len(want) == 1
            unequal = [pair for pair in zip(got, want, strict=False) if not close(*pair)]
            if unequal or len(got) != len(want):
                different += 1
                compiled = query.compile(weir)
                print(f"{driver}: {compiled}\n{compiled.params}\nWeir and PostgreSQL: {unequal[:3]}\n")
    print(f"seed {seed}: {different} of {queries} queries differ; {failing} fail on PostgreSQL")
    return min(different, 1)


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
