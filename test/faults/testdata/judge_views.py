"""Waits until DuckDB finds that each view agrees with its query, or differs from it, and prints how long that took.

usage: judge_views.py agrees|differs LAKE N KEYS SECONDS NAME=QUERY...

The queries read the numbers below N, and DuckDB's own results of the queries before them.
"""

import glob
import os
import sys
import time
from collections import Counter

import duckdb
import duckdb_extension_delta

began = time.monotonic()
wanted, lake, n, keys, seconds, *views = sys.argv[1:]
db = duckdb.connect(config={"autoinstall_known_extensions": False, "threads": 1})
folder = os.path.dirname(duckdb_extension_delta.__file__)
db.load_extension(glob.glob(f"{folder}/**/delta.duckdb_extension", recursive=True)[0])
db.execute(f"CREATE TABLE numbers AS SELECT range AS id, range % {keys} AS key FROM range({n})")
for view in views:
    name, query = view.split("=", 1)
    db.execute(f"CREATE TABLE {name} AS {query}")
    table = db.table(name)
    want = Counter(table.fetchall())
    while True:
        got = Counter(db.sql(f"FROM delta_scan('{lake}/{name}')").select(*table.columns).fetchall())
        elapsed = time.monotonic() - began
        if (got == want) == (wanted == "agrees"):
            print(f"{name} {wanted} after {elapsed:.1f} s, with {got.total()} rows")
            break
        if elapsed > float(seconds):
            sys.exit(f"{name} lacks {list(want - got)[:5]} and has the extra rows {list(got - want)[:5]}")
        time.sleep(0.5)
