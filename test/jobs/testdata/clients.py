"""Writes seeded random messages with Confluent's serializers, and checks the tables with delta-rs.

usage: clients.py write|check BROKERS REGISTRY LAKE FORMAT_SEED...
"""

import datetime as dt
import json
import math
import random
import struct
import sys
import uuid
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from decimal import Decimal
from typing import Any

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory, timestamp_pb2, wrappers_pb2

from deltalake import DeltaTable

ROWS = 50  # of each of the two versions of a schema
FIELDS = 10  # of the second version; the first has half of them
r = random.Random()


@dataclass
class Type:
    """A schema, and a function that returns a value for the client together with what the table must have."""

    schema: Any
    draw: Callable[[], tuple[Any, Any]]


def leaf(schema: Any, draw: Callable[[], Any], sent: Any = None, stored: Any = None) -> Type:
    def both() -> tuple[Any, Any]:
        value = draw()
        return sent(value) if sent else value, stored(value) if stored else value

    return Type(schema, both)


def integer(bits: int, signed: bool = True) -> int:
    low = -(2 ** (bits - 1)) if signed else 0
    return r.choice([0, low, low + 2**bits - 1, low + r.getrandbits(bits), r.randrange(100)])


def real(code: str) -> float:
    any_bits = struct.unpack(code, r.randbytes(struct.calcsize(code)))[0]
    value = r.choice([0.0, 3.0, math.inf, -math.inf, math.nan, any_bits, any_bits, r.random(), r.uniform(-1e9, 1e9)])
    return float(struct.unpack(code, struct.pack(code, value))[0])


def text() -> str:
    return "".join(r.choices('ab "\\\n\0é\u2028😀{[', k=r.randrange(6)))


def moment(unit: int = 1) -> dt.datetime:
    return dt.datetime(1970, 1, 1, tzinfo=dt.UTC) + dt.timedelta(
        microseconds=r.randrange(-(2**51), 2**53) // unit * unit
    )


def name() -> str:
    return f"T{r.getrandbits(40):x}"


def listed(schema: Any, item: Type) -> Type:
    return leaf(
        schema,
        lambda: [item.draw() for _ in range(r.randrange(3))],
        lambda v: [a for a, _ in v],
        lambda v: [b for _, b in v],
    )


def keyed(schema: Any, members: Callable[[], dict[Any, Type]]) -> Type:
    def draw() -> tuple[Any, Any]:
        pairs = {key: t.draw() for key, t in members().items()}
        return {key: p[0] for key, p in pairs.items()}, {key: p[1] for key, p in pairs.items()}

    return Type(schema, draw)


def mapped(schema: Any, item: Type) -> Type:
    return keyed(schema, lambda: {text(): item for _ in range(r.randrange(3))})


def nullable(schema: Any, t: Type) -> Type:
    return Type(schema, lambda: t.draw() if r.random() < 0.7 else (None, None))


def avro_record(title: str, fields: dict[str, Type]) -> Type:
    return keyed(
        {"type": "record", "name": title, "fields": [{"name": k, "type": t.schema} for k, t in fields.items()]},
        lambda: fields,
    )


def avro_leaf() -> Type:
    def logical(base: str, kind: str, **more: Any) -> dict[str, Any]:
        return {"type": base, "logicalType": kind, **more}

    def clock(t: dt.time) -> str:
        return t.isoformat("microseconds").rstrip("0").rstrip(".")

    def number() -> Decimal:
        return Decimal(f"{r.randrange(1 - 10**digits, 10**digits)}e-{scale}")

    digits = r.randint(1, 38)
    scale = r.randint(0, digits)
    suffix, unit = r.choice([("millis", 1000), ("micros", 1)])
    return r.choice(
        [
            leaf("boolean", lambda: r.random() < 0.5),
            leaf("int", lambda: integer(32)),
            leaf("long", lambda: integer(64)),
            leaf("float", lambda: real("f")),
            leaf("double", lambda: real("d")),
            leaf("string", text),
            leaf("bytes", lambda: r.randbytes(r.randrange(5))),
            leaf({"type": "fixed", "name": name(), "size": 3}, lambda: r.randbytes(3)),
            leaf({"type": "enum", "name": name(), "symbols": ["A", "B"]}, lambda: r.choice("AB")),
            leaf(logical("bytes", "decimal", precision=digits, scale=scale), number),
            leaf(logical("fixed", "decimal", precision=digits, scale=scale, name=name(), size=17), number),
            leaf(logical("string", "uuid"), lambda: uuid.UUID(bytes=r.randbytes(16)), stored=str),
            leaf(logical("int", "date"), lambda: moment().date()),
            leaf(logical("long" if unit == 1 else "int", f"time-{suffix}"), lambda: moment(unit).time(), stored=clock),
            leaf(logical("long", f"timestamp-{suffix}"), lambda: moment(unit)),
            leaf(logical("long", f"local-timestamp-{suffix}"), lambda: moment(unit).replace(tzinfo=None)),
        ]
    )


def avro(depth: int) -> Type:
    if depth == 0 or r.random() < 0.4:
        return avro_leaf()
    inner, title = avro(depth - 1), name()
    record = avro_record(title, {"a": inner, "b": avro(depth - 1)})
    branches = {"string": leaf("string", text), "long": leaf("long", lambda: integer(64)), title: record}

    def branch() -> tuple[Any, Any]:
        key = r.choice(list(branches))
        sent, stored = branches[key].draw()
        return (key, sent), {key: stored}

    return r.choice(
        [
            record,
            listed({"type": "array", "items": inner.schema}, inner),
            mapped({"type": "map", "values": inner.schema}, inner),
            inner if isinstance(inner.schema, list) else nullable(r.sample(["null", inner.schema], 2), inner),
            nullable(["string", "null", "long", record.schema], Type(None, branch)),
        ]
    )


def json_object(fields: dict[str, Type]) -> Type:
    return keyed(
        {"type": "object", "title": "Event", "properties": {k: t.schema for k, t in fields.items()}}, lambda: fields
    )


def json_type(depth: int) -> Type:
    if depth == 0 or r.random() < 0.4:
        return r.choice(
            [
                leaf({"type": "boolean"}, lambda: r.random() < 0.5),
                leaf({"type": "integer"}, lambda: integer(64)),
                leaf({"type": "number"}, lambda: r.choice([3, r.random(), r.random() * 1e200]), stored=float),
                leaf({"type": ["string", "null"]}, text),
                leaf({"type": "string", "format": "date-time"}, moment, dt.datetime.isoformat),
                leaf({"type": "string", "format": "date"}, lambda: moment().date(), str),
            ]
        )
    inner = json_type(depth - 1)
    return r.choice(
        [
            json_object({"a": inner, "b": json_type(depth - 1)}),
            listed({"type": "array", "items": inner.schema}, inner),
            mapped({"type": "object", "additionalProperties": inner.schema}, inner),
            nullable({"anyOf": [{"type": "null"}, inner.schema]}, inner),
        ]
    )


def proto_message(title: str, fields: dict[str, Type], messages: list[Any]) -> Type:
    """The schema of a field is its descriptor as JSON. That of a map has the descriptor of the values in "map"."""
    message: dict[str, Any] = {"name": title, "field": [], "nested_type": []}
    for number, (key, t) in enumerate(fields.items(), 1):
        field = t.schema
        if "map" in field:
            entry = key.capitalize() + "Entry"
            pair = [
                {"name": "key", "number": 1, "label": 1, "type": "TYPE_STRING"},
                {"name": "value", "number": 2, "label": 1, **field["map"]},
            ]
            message["nested_type"].append({"name": entry, "field": pair, "options": {"map_entry": True}})
            field = {"label": 3, "type": "TYPE_MESSAGE", "type_name": f".shop.{title}.{entry}"}
        message["field"].append({"name": key, "number": number, "label": 1, **field})
    messages.append(message)
    return keyed({"type": "TYPE_MESSAGE", "type_name": f".shop.{title}"}, lambda: fields)


def proto(depth: int, messages: list[Any]) -> Type:
    def scalar(kind: str) -> dict[str, str]:
        return {"type": f"TYPE_{kind}"}

    bits = r.choice([32, 64])
    t = r.choice(
        [
            leaf(scalar(r.choice(["INT", "SINT", "SFIXED"]) + str(bits)), lambda: integer(bits)),
            leaf(
                scalar(r.choice(["UINT", "FIXED"]) + str(bits)),
                lambda: integer(bits, False),
                stored=Decimal if bits == 64 else int,
            ),
            leaf(scalar("BOOL"), lambda: r.random() < 0.5),
            leaf(scalar("STRING"), text),
            leaf(scalar("BYTES"), lambda: r.randbytes(2)),
            leaf(scalar("FLOAT"), lambda: real("f")),
            leaf(scalar("DOUBLE"), lambda: real("d")),
            leaf({"type": "TYPE_ENUM", "type_name": ".shop.Letter"}, lambda: r.choice("AB"), "AB".index),
            leaf({"type": "TYPE_MESSAGE", "type_name": ".google.protobuf.StringValue"}, text, lambda v: {"value": v}),
            leaf(
                {"type": "TYPE_MESSAGE", "type_name": ".google.protobuf.Timestamp"},
                moment,
                lambda v: {"seconds": int(v.replace(microsecond=0).timestamp()), "nanos": v.microsecond * 1000},
            ),
        ]
    )
    if depth > 0 and r.random() < 0.3:
        t = proto_message(name(), {"a": proto(depth - 1, messages), "b": proto(depth - 1, messages)}, messages)
    single = nullable(t.schema, t) if t.schema["type"] == "TYPE_MESSAGE" else t
    return r.choice([single, single, listed({"label": 3, **t.schema}, t), mapped({"map": t.schema}, t)])


def proto_serializer(messages: list[Any], registry: Any) -> Any:
    pool, imports = descriptor_pool.DescriptorPool(), [timestamp_pb2.DESCRIPTOR, wrappers_pb2.DESCRIPTOR]
    for known in imports:
        pool.AddSerializedFile(known.serialized_pb)
    letter = {"name": "Letter", "value": [{"name": "A", "number": 0}, {"name": "B", "number": 1}]}
    file = {"name": "event.proto", "package": "shop", "syntax": "proto3", "dependency": [i.name for i in imports]}
    pool.Add(
        json_format.ParseDict(
            {**file, "message_type": messages, "enum_type": [letter]}, descriptor_pb2.FileDescriptorProto()
        )
    )
    event = message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Event"))
    serialize = ProtobufSerializer(event, registry)
    return lambda value, context: serialize(event(**value), context)


def events(topic: str, registry: Any) -> Iterator[tuple[Any, dict[str, Any], dict[str, Any]]]:
    """Yields the serializer, the value and the expected row of each message of a topic."""
    r.seed(topic)
    kind = topic.split("_")[0]
    messages: list[Any] = []
    types = [
        avro(3) if kind == "avro" else proto(2, messages) if kind == "protobuf" else json_type(3) for _ in range(FIELDS)
    ]
    for version in range(2):
        fields = {f"f{i}": t for i, t in enumerate(types[: FIELDS // 2 * (version + 1)])}
        if kind == "avro":
            event = avro_record("Event", {"id": leaf("long", int), **fields})
            serialize = AvroSerializer(registry, json.dumps(event.schema))
        elif kind == "protobuf":
            own = list(messages)
            event = proto_message("Event", {"id": leaf({"type": "TYPE_INT64"}, int), **fields}, own)
            serialize = proto_serializer(own, registry)
        else:
            event = json_object({"id": leaf({"type": "integer"}, int), **fields})
            serialize = JSONSerializer(json.dumps(event.schema), registry)
        for i in range(version * ROWS, (version + 1) * ROWS):
            sent, stored = event.draw()
            yield serialize, {**sent, "id": i}, {**stored, "id": i}


def same(got: Any, want: Any) -> bool:
    if isinstance(want, dict) and got is not None:
        got = dict(got)
        return want.keys() <= got.keys() and all(same(value, want.get(key)) for key, value in got.items())
    if isinstance(want, list) and got is not None:
        return len(got) == len(want) and all(same(a, b) for a, b in zip(got, want, strict=True))
    return type(got) is type(want) and (
        got == want or (isinstance(got, float) and math.isnan(got) and math.isnan(want))
    )


def compare(place: str, rows: list[Any], expected: list[Any]) -> int:
    for got, want in zip(sorted(rows, key=lambda row: row["id"]), expected, strict=True):
        for key in got | want:
            if not same(got.get(key), want.get(key)):
                sys.exit(f"{place}, row {want['id']}, {key}: got {got.get(key)!r}, want {want.get(key)!r}")
    return len(rows)


def main(command: str, brokers: str, url: str, lake: str, *topics: str) -> None:
    registry = SchemaRegistryClient({"url": url})
    if command == "write":
        producer = Producer({"bootstrap.servers": brokers})
        for topic in topics:
            for serialize, value, _ in events(topic, registry):
                producer.produce(
                    topic, serialize(value, SerializationContext(topic, MessageField.VALUE)), partition=value["id"] % 2
                )
        sys.exit(producer.flush(60))
    consumer, rows = (
        Consumer(
            {"bootstrap.servers": brokers, "group.id": "check", "fetch.wait.max.ms": 10, "enable.auto.commit": False}
        ),
        0,
    )
    for topic in topics:
        expected = [row for _, _, row in events(topic, registry)]
        for table in (topic, f"declared-{topic}"):
            rows += compare(table, DeltaTable(f"{lake}/{table}").to_pyarrow_table().to_pylist(), expected)
        if topic.startswith("avro"):
            copy, read = f"copy-{topic}", AvroDeserializer(registry)
            consumer.assign([TopicPartition(copy, partition, 0) for partition in range(2)])
            context = SerializationContext(copy, MessageField.VALUE)
            rows += compare(copy, [read(m.value(), context) for m in consumer.consume(len(expected), 60)], expected)
    consumer.close()
    print(f"{rows} rows of {len(topics)} topics are equal")


if __name__ == "__main__":
    main(*sys.argv[1:])
