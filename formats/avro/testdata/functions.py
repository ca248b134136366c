"""Prints random schemas with values that fastavro has encoded, for from_avro and to_avro. Arguments: SEED COUNT"""

import base64
import datetime
import decimal
import io
import itertools
import json
import random
import sys
import uuid
from collections.abc import Callable
from typing import Any

import fastavro

rng = random.Random(sys.argv[1])
names = (f"n{i}" for i in itertools.count())
EPOCH = datetime.datetime(1970, 1, 1)
Type = tuple[Any, Callable[[], Any]]  # a schema, and what draws its values


def integer(bits: int) -> int:
    return rng.choice([0, -1, 2 ** (bits - 1) - 1, -(2 ** (bits - 1)), rng.getrandbits(bits) - 2 ** (bits - 1)])


def moment(micros: int) -> datetime.datetime:
    return EPOCH + datetime.timedelta(microseconds=integer(52) // micros * micros)


def logical(base: str, meaning: str, **more: Any) -> Any:
    return {"type": base, "logicalType": meaning, **more}


def leaf() -> Type:
    def amount() -> decimal.Decimal:
        return decimal.Decimal(integer(64)).scaleb(-3)

    def instant(micros: int) -> datetime.datetime:
        return moment(micros).replace(tzinfo=datetime.UTC)

    leaves: list[Type] = [
        ("boolean", lambda: rng.random() < 0.5),
        ("int", lambda: integer(32)),
        ("long", lambda: integer(64)),
        ("float", lambda: integer(16) / 8),
        ("double", lambda: rng.uniform(-1e9, 1e9)),
        ("string", lambda: "".join(rng.choices('a"é\n😀', k=rng.randrange(4)))),
        ("bytes", lambda: rng.randbytes(rng.randrange(4))),
        ({"type": "fixed", "name": next(names), "size": 3}, lambda: rng.randbytes(3)),
        ({"type": "enum", "name": next(names), "symbols": ["A", "B"]}, lambda: rng.choice("AB")),
        (logical("int", "date"), lambda: moment(1).date()),
        (logical("long", "timestamp-millis"), lambda: instant(1000)),
        (logical("long", "timestamp-micros"), lambda: instant(1)),
        (logical("long", "local-timestamp-millis"), lambda: moment(1000)),
        (logical("long", "local-timestamp-micros"), lambda: moment(1)),
        (logical("string", "uuid"), lambda: uuid.UUID(int=rng.getrandbits(128))),
        (logical("bytes", "decimal", precision=22, scale=3), amount),
        (logical("fixed", "decimal", precision=22, scale=3, name=next(names), size=10), amount),
    ]
    return rng.choice(leaves)


def required(depth: int) -> Type:
    kind = rng.randrange(5) if depth else 4
    if kind > 2:
        return leaf()
    if kind == 2:
        fields = {next(names): any_type(depth - 1) for _ in range(rng.randint(1, 4))}
        listed = [{"name": name, "type": t[0]} for name, t in fields.items()]
        return {"type": "record", "name": next(names), "fields": listed}, lambda: {n: t[1]() for n, t in fields.items()}
    schema, draw = any_type(depth - 1)
    if kind == 1:
        return {"type": "array", "items": schema}, lambda: [draw() for _ in range(rng.randrange(3))]
    return {"type": "map", "values": schema}, lambda: {key: draw() for key in "ab"[: rng.randrange(3)]}


def any_type(depth: int) -> Type:
    schema, draw = required(depth)
    if rng.random() < 0.6:
        return schema, draw
    return rng.sample([schema, "null"], 2), lambda: draw() if rng.random() < 0.7 else None


def text(value: Any) -> str:
    return base64.b64encode(value).decode() if isinstance(value, bytes) else str(value)


for _ in range(int(sys.argv[2])):
    schema, draw = any_type(3)
    values, encoded = [draw() for _ in range(8)], []
    for value in values:
        fastavro.schemaless_writer(out := io.BytesIO(), schema, value)
        encoded.append(out.getvalue())
    rows = [json.dumps({"v": value}, default=text) for value in values]
    print(json.dumps({"Schema": json.dumps(schema), "Encoded": encoded, "Rows": rows}, default=text))
