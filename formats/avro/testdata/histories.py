"""Prints a case for each pair of versions of random schema histories, with fastavro's resolution of some values.

usage: histories.py SEED HISTORIES
"""

import base64
import copy
import datetime as dt
import io
import json
import random
import sys
from decimal import Decimal
from typing import Any

import fastavro
from fastavro.read import SchemaResolutionError

r = random.Random()
PLAIN = ["boolean", "int", "long", "float", "double", "string", "bytes"]
PROMOTED = {
    "int": ["long", "float", "double"],
    "long": ["float", "double"],
    "float": ["double"],
    "string": ["bytes"],
    "bytes": ["string"],
}
# A union has one branch of each class at most, because fastavro does not tell which branch a value has.
CLASSES: dict[str, Any] = {
    **dict.fromkeys(["int", "long", "float", "double"], (int, float)),
    **dict.fromkeys(["string", "bytes", "enum", "fixed"], (str, bytes)),
    **dict.fromkeys(["record", "map"], (dict,)),
    "array": (list,),
    "boolean": (bool,),
    "null": (type(None),),
}
LOGICAL = [
    {"type": "int", "logicalType": "date"},
    {"type": "long", "logicalType": "timestamp-millis"},
    {"type": "long", "logicalType": "local-timestamp-micros"},
    {"type": "bytes", "logicalType": "decimal", "precision": 20, "scale": 3},
]


def name() -> str:
    return f"n{r.getrandbits(40):x}"


def kind(t: Any) -> str:
    return "union" if isinstance(t, list) else t if isinstance(t, str) else str(t.get("logicalType", t["type"]))


def label(t: Any) -> str:
    return str(t["name"]) if kind(t) in ("record", "enum", "fixed") else kind(t)


def new_record(depth: int) -> Any:
    fields = [{"name": name(), "type": new_type(depth - 1)} for _ in range(r.randint(1, 4))]
    return {"type": "record", "name": name(), "fields": fields}


def new_type(depth: int) -> Any:
    match r.randrange(10 if depth > 0 else 6):
        case 0:
            return {"type": "enum", "name": name(), "symbols": [name() for _ in range(3)]}
        case 1:
            return r.choice([*LOGICAL, {"type": "fixed", "name": name(), "size": 2}])
        case 6:
            return new_record(depth)
        case 7:
            return {"type": "array", "items": new_type(depth - 1)}
        case 8:
            return {"type": "map", "values": new_type(depth - 1)}
        case 9:
            return with_branch(with_branch(new_type(depth - 1)))
    return r.choice(PLAIN)


def with_branch(t: Any) -> Any:
    branches = [*(t if isinstance(t, list) else [t]), r.choice(["null", new_type(1)])]
    classes = {CLASSES.get(kind(b)) for b in branches} - {None}
    return r.sample(branches, len(branches)) if len(classes) == len(branches) else t


def draw(t: Any) -> Any:
    match kind(t):
        case "union":
            branch = r.choice(t)
            return label(branch), draw(branch)
        case "record":
            return {f["name"]: draw(f["type"]) for f in t["fields"]}
        case "array":
            return [draw(t["items"]) for _ in range(r.randrange(3))]
        case "map":
            return {name(): draw(t["values"]) for _ in range(r.randrange(3))}
        case "enum":
            return r.choice(t["symbols"])
    text = "".join(r.choices('ab"\\\né😀', k=r.randrange(4)))
    return {
        "null": None,
        "boolean": r.random() < 0.5,
        "int": r.randrange(-(2**31), 2**31) >> r.randrange(32),
        "long": r.randrange(-(2**63), 2**63) >> r.randrange(64),
        "float": r.uniform(-9, 9),
        "double": r.uniform(-1e20, 1e20),
        "string": text,
        "bytes": text.encode() if r.random() < 0.95 else b"\xff",
        "fixed": r.randbytes(2),
        "date": r.randrange(-40000, 40000),
        "decimal": Decimal(r.randrange(-(10**19), 10**19)).scaleb(-3),
    }.get(kind(t), r.randrange(-(2**42), 2**42))


def new_field() -> Any:
    t = r.choice(["boolean", "int", "long", "double", "string"])
    nested = {"type": "record", "name": name(), "fields": [{"name": "a", "type": t}]}
    t = r.choice([t, nested, {"type": "array", "items": t}, {"type": "enum", "name": name(), "symbols": ["A", "B"]}])
    schema, default = r.choice([(t, draw(t)), ([t, "null"], draw(t)), (["null", t], None)])
    return {"name": name(), "type": schema, "default": default}


def rename(named: Any) -> None:
    named["aliases"], named["name"] = [*named.get("aliases", []), named["name"]], name()


def evolve(t: Any, plain: bool, may_be_union: bool = True) -> Any:
    """Changes a type in place where it can. A plain change needs neither an alias nor a default."""
    change = r.random() < 0.3
    match kind(t):
        case "union":
            t = [evolve(b, plain, False) for b in t]
        case "record":
            fields = r.sample(t["fields"], max(1, len(t["fields"]) - change))
            for f in fields:
                if "default" not in f:
                    f["type"] = evolve(f["type"], plain)
                if not plain and r.random() < 0.15:
                    rename(f)
            t["fields"] = fields + [new_field() for _ in range(0 if plain else r.randrange(2))]
            if not plain and r.random() < 0.1:
                rename(t)
        case "array":
            t["items"] = evolve(t["items"], plain)
        case "map":
            t["values"] = evolve(t["values"], plain)
        case "enum" if change:
            t["symbols"] = [name(), *r.sample(t["symbols"], len(t["symbols"]) - (not plain))]
            t["default"] = t["symbols"][0]
        case primitive if change and primitive in PROMOTED:
            t = r.choice(PROMOTED[primitive])
    return with_branch(t) if may_be_union and r.random() < 0.15 else t


def notation(t: Any, value: Any) -> Any:
    """Returns a value as the JSON of its column."""
    if value is None:
        return None
    match kind(t):
        case "union":
            (branch,) = (b for b in t if type(value) in CLASSES[kind(b)])
            inner = notation(branch, value)
            return inner if len(t) == 2 and "null" in t else {label(branch): inner}
        case "record":
            return {f["name"]: notation(f["type"], value[f["name"]]) for f in t["fields"]}
        case "array":
            return [notation(t["items"], v) for v in value]
        case "map":
            return {k: notation(t["values"], v) for k, v in value.items()}
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    return value.isoformat() if isinstance(value, dt.date) else str(value) if isinstance(value, Decimal) else value


def resolve(writer: Any, reader: Any, value: Any) -> str:
    """Returns "" if fastavro refuses the value."""
    data = io.BytesIO()
    fastavro.schemaless_writer(data, writer, value)
    data.seek(0)
    try:
        return json.dumps(notation(reader, fastavro.schemaless_reader(data, writer, reader)))
    except (SchemaResolutionError, UnicodeDecodeError):
        return ""


def main(seed: str, histories: str) -> None:
    r.seed(seed)
    for n in range(int(histories)):
        plain, versions = n % 2 == 0, [new_record(3)]
        for _ in range(3):
            versions.append(evolve(copy.deepcopy(versions[-1]), plain, False))
        for i, writer in enumerate(versions):
            values, file = [draw(writer) for _ in range(5)], io.BytesIO()
            fastavro.writer(file, writer, values, codec=r.choice(["null", "deflate", "bzip2"]), sync_interval=64)
            for k, reader in enumerate(versions):
                case = {"File": base64.b64encode(file.getvalue()).decode(), "Writer": json.dumps(writer)}
                rows = [resolve(writer, reader, value) for value in values]
                print(json.dumps({**case, "Reader": json.dumps(reader), "Rows": rows, "Plain": plain, "Older": k < i}))


if __name__ == "__main__":
    main(*sys.argv[1:])
