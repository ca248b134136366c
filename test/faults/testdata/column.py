"""Prints the values of a column as delta-rs and DuckDB's Delta extension read them, one JSON object for each.

usage: column.py TABLE COLUMN
"""
import glob
import json
import os
import sys

import deltalake
import duckdb
import duckdb_extension_delta

table, column = sys.argv[1:]
con = duckdb.connect(config={"allow_unsigned_extensions": "true"})
arrow = deltalake.DeltaTable(table).to_pyarrow_table(columns=[column])
print(json.dumps({"reader": "delta-rs", "values": arrow[column].to_pylist()}))
[extension] = glob.glob(os.path.join(os.path.dirname(duckdb_extension_delta.__file__), "extensions", "*", "delta.duckdb_extension"))
con.execute(f"LOAD '{extension}'")
rows = con.execute(f"SELECT {column} FROM delta_scan('{table}')").fetchall()
print(json.dumps({"reader": "duckdb", "values": [value for value, in rows]}))
sys.stdout.flush()
os._exit(0)  # the threads of delta-rs may abort an interpreter that ends in order
