"""Prints the queries of TPC-H and TPC-DS as JSON, with the origins of their columns as sqlglot finds them."""

import importlib
import json
import pathlib
from collections.abc import Iterator
from typing import Any

import duckdb
import sqlglot
from sqlglot import exp
from sqlglot.lineage import lineage


def cases(benchmark: str, generator: str) -> Iterator[dict[str, Any]]:
    db = duckdb.connect()
    package = pathlib.Path(importlib.import_module(f"duckdb_extension_{benchmark}").__path__[0])
    db.load_extension(str(next(package.rglob("*.duckdb_extension"))))
    db.execute(f"CALL {generator}(sf = 0)")
    schema: dict[str, dict[str, str]] = {}
    listing = "SELECT table_name, column_name, data_type FROM information_schema.columns ORDER BY ordinal_position"
    for table, column, kind in db.execute(listing).fetchall():
        schema.setdefault(table, {})[column] = kind
    for number, text in db.execute(f"SELECT query_nr, query FROM {benchmark}_queries() ORDER BY 1").fetchall():
        names = [row[0] for row in db.execute("DESCRIBE " + text).fetchall()]
        query = sqlglot.parse_one(text, dialect="duckdb")
        if len(set(names)) < len(names):  # sqlglot finds columns by their names
            continue
        ctes = {cte.alias for cte in query.find_all(exp.CTE)}
        columns = [
            sorted(
                {
                    f"{n.source.name}.{n.name.split('.')[-1].strip(chr(34))}"
                    for n in node.walk()
                    if isinstance(n.source, exp.Table)
                }
            )
            for node in lineage(None, query, schema=schema, dialect="duckdb").values()
        ]
        yield {
            "name": f"{benchmark} {number}",
            "query": text,
            "schema": {table: " ".join(columns) for table, columns in schema.items()},
            "inputs": sorted({table.name.lower() for table in query.find_all(exp.Table) if table.name not in ctes}),
            "columns": columns,
        }


print(json.dumps([*cases("tpch", "dbgen"), *cases("tpcds", "dsdgen")]))
