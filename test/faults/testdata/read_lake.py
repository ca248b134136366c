"""Prints, as JSON, what delta-rs finds in every version of every table of a lake, dropped ones included."""

import json
import os
import sys
from collections.abc import Iterator

from deltalake import DeltaTable


def folders(lake: str) -> Iterator[str]:
    for folder, below, _ in os.walk(lake):
        if "_delta_log" in below:
            below.clear()
            if any(not name.startswith(".") for name in os.listdir(os.path.join(folder, "_delta_log"))):
                yield folder


def versions(folder: str) -> list[dict[str, object]]:
    table = DeltaTable(folder)
    operations = {entry["version"]: entry.get("operation", "") for entry in table.history()}
    found: list[dict[str, object]] = []
    for version in range(table.version() + 1):
        table.load_as_version(version)
        found.append({"Operation": operations[version], "IDs": table.to_pyarrow_table(columns=["id"])["id"].to_pylist()})
    return found


if __name__ == "__main__":
    lake = sys.argv[1]
    json.dump({os.path.relpath(folder, lake): versions(folder) for folder in folders(lake)}, sys.stdout)
    sys.stdout.flush()
    os._exit(0)  # the threads of delta-rs can abort the interpreter's shutdown
