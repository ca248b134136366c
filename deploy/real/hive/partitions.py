"""Spark writes, lists and prunes partitioned tables through the metastore, and weir sql reads the same rows."""

import json
import os
import random
import subprocess
import sys
from collections import Counter

from pyspark.sql import SparkSession

FORMATS = {
    "spark_parquet": "using parquet",
    "spark_csv": "using csv options (header 'true', sep ';')",
    "hive_parquet": "stored as parquet",
    "hive_text": "row format delimited fields terminated by '|' stored as textfile",
}
COLUMNS = "(id int, note string, price decimal(8,2), seen timestamp)"
KEYS = "partitioned by (day date, shop string, n int)"
ROWS = """select int(id), elt(int(id % 3) + 1, 'a; "b"', 'ü', null), id / 4, timestamp_seconds(id * 86401),
    date_add(date'2026-01-08', int(id % 3)), elt(int(id % 4) + 1, 'north', 'a/b=c 5%', 'NULL', null), int(id % 2 + 9)
    from range(24)"""
ONE = "partition (day = '2026-01-08', shop = 'north', n = 9)"
OTHER = "partition (day = '2027-01-01', shop = 'west', n = 1)"
CONDITIONS = [
    "day = date'2026-01-09'", "day >= '2026-01-10'", "day in (date'2026-01-08', date'2026-01-10')", "n < 10", "n <> 9",
    "9 < n", "shop = 'a/b=c 5%'", "shop like 'no%'", "shop like '%=c%'", "shop is null", "shop > 'b'", "id > 11",
]  # fmt: skip


def expect(what: str, got: object, want: object) -> None:
    if got != want:
        sys.exit(f"{what}: got {got}, want {want}")


class Both:
    """Spark and weir sql on one lake."""

    def __init__(self, address: str, lake: str) -> None:
        self.lake = lake
        self.compared = 0
        settings = {
            "spark.ui.enabled": "false",
            "spark.driver.host": "127.0.0.1",
            "spark.driver.bindAddress": "127.0.0.1",
            "spark.driver.extraJavaOptions": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC",
            "spark.sql.catalogImplementation": "hive",
            "spark.sql.session.timeZone": "UTC",
            "spark.sql.warehouse.dir": lake,
            "spark.hadoop.hive.metastore.uris": address,
            "spark.hadoop.hive.exec.dynamic.partition.mode": "nonstrict",
        }
        self.spark = SparkSession.builder.master("local[1]").config(map=settings).getOrCreate()

    def weir(self, text: str) -> str:
        command = [os.environ["WEIR"], "sql", "--lake", self.lake, "-o", "json", text]
        return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout

    def rows(self, table: str, where: str = "true") -> int:
        """Return the number of rows, which must be the same rows in both."""
        columns = "id, note, price::string p, substr(seen::string, 1, 19) s, day::string d, shop, n"
        query = f"select {columns} from {table} where {where}"
        theirs = Counter(tuple(row) for row in self.spark.sql(query).collect())
        ours = Counter(tuple(json.loads(line).values()) for line in self.weir(query).splitlines())
        expect(query, ours - theirs, theirs - ours)
        self.compared += 1
        return theirs.total()

    def has(self, table: str, partitions: int, rows: int) -> None:
        expect(f"partitions of {table}", len(self.spark.sql(f"show partitions {table}").collect()), partitions)
        expect(f"rows of {table}", self.rows(table), rows)

    def fetched(self) -> int:
        """Return how many partitions Spark has got from the metastore."""
        metrics = self.spark._jvm.org.apache.spark.metrics.source.HiveCatalogMetrics
        return int(metrics.METRIC_PARTITIONS_FETCHED().getCount())


def check(both: Both, name: str, stored: str, draw: random.Random) -> None:
    run, table = both.spark.sql, f"files.{name}"
    run(f"create table {table} {COLUMNS} {stored} {KEYS}")
    # Spark's reader of Hive's text files returns the folder's name for a null partition.
    rows = ROWS.replace("'NULL', null", "'NULL', 'east'") if name == "hive_text" else ROWS
    run(f"insert into {table} {rows}")
    both.has(table, 12, 24)
    before = both.fetched()
    both.rows(table, "day = '2026-01-09' and n = 10")
    expect(f"Spark fetches only some partitions of {table}", 0 < both.fetched() - before <= 4, True)
    for _ in range(10):
        both.rows(table, draw.choice([" and ", " or "]).join(draw.sample(CONDITIONS, 2)))
    run(f"insert overwrite {table} {ONE} values (99, 'new', 1.5, null)")
    run(f"alter table {table} {ONE} rename to {OTHER}")
    run(f"alter table {table} add {ONE}")
    run(f"alter table {table} drop partition (n = 10)")
    run(f"alter table {table} rename to {table}_2")
    both.has(f"{table}_2", 7, 11)
    definition = f"{COLUMNS} {stored} {KEYS} location '{both.lake}/files/{name}_2'"
    run(f"create table {table}_3 {definition}")
    both.has(f"{table}_3", 0, 0)
    run(f"msck repair table {table}_3")
    both.has(f"{table}_3", 7, 11)
    run(f"drop table {table}_3")
    if stored.startswith("using"):
        both.weir(f"create table {table}_4 {definition}; msck repair table {table}_4")
        both.has(f"{table}_4", 6, 11)


def main(address: str, lake: str) -> None:
    both, draw = Both(address, lake), random.Random(1)
    both.spark.sql("create database files")
    for name, stored in FORMATS.items():
        check(both, name, stored, draw)
    both.spark.sql("drop database files cascade")
    print(f"Spark and weir sql agree on {both.compared} queries of partitioned tables in {len(FORMATS)} formats")


main(*sys.argv[1:])
