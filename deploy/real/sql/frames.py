"""Writes and reads tables with ADBC, polars, pandas, asyncpg and psycopg. Argument: PORT."""

import asyncio
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, date, datetime
from decimal import Decimal
from typing import Any

import adbc_driver_postgresql.dbapi
import asyncpg
import pandas
import polars
import psycopg
import pyarrow
import sqlalchemy

WHEN = datetime(2026, 1, 31, 1, 2, 3, 456789)
COLUMNS = "id bigint, s text, x float8, ok bool, day date, local timestamp without time zone, seen timestamptz, b bytea"
NAMES = [column.split()[0] for column in COLUMNS.split(",")]
ROWS: list[tuple[Any, ...]] = [
    (1, "it's\t\"é\"\\\n", 0.1, True, date(2026, 1, 31), WHEN, WHEN.replace(tzinfo=UTC), b"\x00\\\xff"),
    (2**53 + 1, None, None, None, None, None, None, None),
]
TABLE = pyarrow.Table.from_pylist([dict(zip(NAMES, row, strict=True)) for row in ROWS])
# ADBC declares a local time as TIMESTAMP, which is an instant in Delta.
INGESTED = TABLE.set_column(5, "local", TABLE["seen"])


def same(got: object, want: object) -> None:
    assert got == want, f"got {got}, want {want}"


def with_adbc(url: str) -> None:
    with adbc_driver_postgresql.dbapi.connect(url) as c, c.cursor() as cursor:
        for mode in ("create", "replace", "append"):
            same(cursor.adbc_ingest("adbc", TABLE, mode=mode), 2)
            c.commit()
        cursor.execute("delete from adbc")
        c.rollback()
        cursor.execute("select distinct * from adbc order by id")
        same(cursor.fetch_arrow_table(), INGESTED)
        cursor.execute("select count(*) from adbc where id = $1 and seen = $2", (1, ROWS[0][6]))
        same(cursor.fetchall(), [(2,)])
        same(c.adbc_get_table_schema("adbc"), INGESTED.schema)
        (lake,) = c.adbc_get_objects(db_schema_filter="main", table_name_filter="adbc").read_all().to_pylist()
        columns = lake["catalog_db_schemas"][0]["db_schema_tables"][0]["table_columns"]
        same(sorted(column["column_name"] for column in columns), sorted(NAMES))
        cursor.adbc_ingest("nested", pyarrow.table({"d": [Decimal("1.25")], "l": [[1, None]]}))
        cursor.execute("select d::double, l[1], l[2] from nested")
        same(cursor.fetchall(), [(1.25, 1, None)])


def with_polars(url: str) -> None:
    for _ in range(2):
        polars.from_arrow(TABLE).write_database("frames.polars", url, engine="adbc", if_table_exists="replace")
    for engine in ("adbc", "connectorx"):
        frame = polars.read_database_uri("select * from frames.polars order by id", url, engine=engine)
        same(frame.to_dicts(), INGESTED.to_pylist())


def with_pandas(url: str) -> None:
    frame = TABLE.drop_columns(["b", "day"]).to_pandas()
    for driver in ("psycopg2", "psycopg"):
        engine = sqlalchemy.create_engine(url.replace("postgresql", f"postgresql+{driver}"))
        frame.to_sql(driver, engine, index=False)
        frame[:1].to_sql(driver, engine, index=False, if_exists="replace")
        frame[1:].to_sql(driver, engine, index=False, if_exists="append")
        pandas.testing.assert_frame_equal(pandas.read_sql(f"select * from {driver} order by id", engine), frame)
        same(sorted(pandas.read_sql_table(driver, engine)["id"]), list(frame["id"]))
        engine.dispose()


def with_psycopg(url: str) -> None:
    with psycopg.connect(url) as c:
        c.execute(f"create table copied ({COLUMNS})")
        with c.cursor().copy("copy copied from stdin") as copy:
            for row in ROWS:
                copy.write_row(row)
        with c.transaction(force_rollback=True):
            c.execute("delete from copied")
        with c.cursor("named") as cursor:
            cursor.execute("select * from copied where id > %s order by id", (0,))
            same([cursor.fetchone(), *cursor], ROWS)


async def use_pool(url: str) -> None:
    async with asyncpg.create_pool(url, min_size=2, max_size=2) as pool:
        await pool.execute(f"create table pooled ({COLUMNS})")
        async with pool.acquire() as c, c.transaction():
            await c.executemany("insert into pooled values ($1, $2, $3, $4, $5, $6, $7, $8)", ROWS)
            await c.copy_records_to_table("pooled", records=ROWS)
            same(await pool.fetchval("select count(*) from pooled"), 0)
            same([tuple(r) async for r in c.cursor("select distinct * from pooled order by id", prefetch=1)], ROWS)
        same(await pool.fetchval("/* a list */ select count(*) from pooled where id = any($1)", [1, 5]), 2)
        same(await pool.execute("update pooled set x = x * $1 where id between $2 and $3", 2.5, 0, 1), "UPDATE 2")


def with_asyncpg(url: str) -> None:
    asyncio.run(use_pool(url))


def with_index(url: str) -> None:
    """Pools look rows up, and check and reset their connections, without a DuckDB."""
    lookup = "select id, s, x, ok, day, local, seen from copied where id = {} and day = {}"
    row, day = ROWS[0][:-1], ROWS[0][4]
    with psycopg.connect(url, autocommit=True, application_name="admin") as admin:

        def activity(name: str) -> list[tuple[Any, ...]]:
            query = "select index_lookups, holds_duckdb from pg_stat_activity where application_name = %s"
            return admin.execute(query, (name,)).fetchall()

        async def look_up_in_pool() -> None:
            async with asyncpg.create_pool(url + "?application_name=asyncpg", min_size=1, max_size=1) as pool:
                for _ in range(8):
                    same(tuple(await pool.fetchrow(lookup.format("$1", "$2"), 1, day)), row)
                same(activity("asyncpg"), [(8, False)])
                same(tuple(await pool.fetchrow(lookup.format("any($1)", "$2"), [1, 5], day)), row)
                same(activity("asyncpg")[0][0], 9)  # it first asks the catalog for the array's type

        admin.execute("create index on copied (id, day) with (max_lag = '1h')")
        deadline = time.monotonic() + 120
        while activity("admin")[0][0] == 0 and time.monotonic() < deadline:
            same(admin.execute(lookup.format("%s", "%s"), (1, day)).fetchall(), [row])
            time.sleep(0.1)
        asyncio.run(look_up_in_pool())
        for driver in ("psycopg2", "psycopg"):
            address = url.replace("postgresql", f"postgresql+{driver}")
            engine = sqlalchemy.create_engine(address, pool_pre_ping=True)
            engine.connect().close()  # the first connection queries the catalog
            engine.dispose()
            for _ in range(8):  # psycopg prepares the statement on the way
                with engine.connect() as c:
                    c.exec_driver_sql(f"set application_name = {driver}")
                    c.commit()
                    same(c.exec_driver_sql(lookup.format("%s", "%s"), (1, day)).all(), [row])
            same(activity(driver), [(8, False)])
            engine.dispose()


def with_transactions(url: str) -> None:
    """Lookups in a transaction see one version of each table, as scans do, while another connection commits."""
    with psycopg.connect(url, autocommit=True) as writer, psycopg.connect(url) as reader, ThreadPoolExecutor() as pool:
        tables = ("counters", "others")
        for table in tables:
            writer.execute(f"create table {table} as select id, 0 as n from range(100) r(id)")
            writer.execute(f"create index on {table} (id) with (max_lag = '1h')")

        def look_up(table: str, key: int) -> int:
            return int(reader.execute(f"select n from {table} where id = %s", (key,)).fetchall()[0][0])

        def lookups() -> int:
            query = "select index_lookups from pg_stat_activity where pid = %s"
            return int(reader.execute(query, (reader.info.backend_pid,)).fetchall()[0][0])

        def write() -> None:
            while not enough.is_set():
                for table in tables:
                    writer.execute(f"update {table} set n = n + 1")

        enough, deadline = threading.Event(), time.monotonic() + 300
        writing = pool.submit(write)
        try:
            for level in psycopg.IsolationLevel.REPEATABLE_READ, psycopg.IsolationLevel.SERIALIZABLE:
                reader.isolation_level, overtaken = level, 0
                while overtaken < 5 and time.monotonic() < deadline and not writing.done():
                    before, seen = lookups(), {table: set[int]() for table in tables}
                    for key in range(20):
                        for table in tables:
                            seen[table].add(look_up(table, key))
                        time.sleep(0.02)
                    indexed = lookups() - before == 40
                    for table in tables:
                        same([(n,) for n in seen[table]], reader.execute(f"select distinct n from {table}").fetchall())
                    reader.commit()
                    overtaken += indexed and all(look_up(table, 0) not in seen[table] for table in tables)
                    reader.commit()
                same(overtaken, 5)  # transactions that only the indexes answered, although they had moved on
        finally:
            enough.set()
        writing.result()


if __name__ == "__main__":
    for check in (with_adbc, with_polars, with_pandas, with_psycopg, with_asyncpg, with_index, with_transactions):
        check(f"postgresql://me@127.0.0.1:{sys.argv[1]}/lake")
        print(f"{check.__name__.removeprefix('with_')}: reads what it has written")
