"""Compares the declarations on standard input with the client's descriptors, and prints each difference."""

import json
import sys

import delta.connect.proto  # noqa: F401 (it registers Delta's messages and Spark's)
from google.protobuf import descriptor_pool
from google.protobuf.descriptor import Descriptor
from google.protobuf.descriptor import FieldDescriptor as Field

SCALARS = {
    Field.TYPE_BOOL: "bool",
    Field.TYPE_INT32: "int32",
    Field.TYPE_INT64: "int64",
    Field.TYPE_FLOAT: "float32",
    Field.TYPE_DOUBLE: "float64",
    Field.TYPE_STRING: "string",
    Field.TYPE_BYTES: "[]uint8",
}
declared = json.load(sys.stdin)
seen: set[tuple[str, str]] = set()


def plain(name: str) -> str:
    return name.replace("_", "").lower()


def has_type(name: str, field: Field) -> bool:
    if field.message_type and name in declared["Messages"]:
        compare(name, field.message_type)
        return True
    if field.enum_type and name in declared["Enums"]:
        theirs = [v for v in field.enum_type.values if v.number]
        ours = declared["Enums"][name]
        return len(ours) == len(theirs) and all(same_constant(ours[v.number - 1], v.name) for v in theirs)
    return SCALARS.get(field.type) == name


def same_constant(ours: str, theirs: str) -> bool:
    without_prefix = ours[1:].lstrip("abcdefghijklmnopqrstuvwxyz")
    return plain(theirs).endswith(plain(without_prefix))


def compare(name: str, message: Descriptor) -> None:
    if (name, message.full_name) in seen:
        return
    seen.add((name, message.full_name))
    for ours in declared["Messages"][name]:
        theirs = message.fields_by_number.get(ours["Number"])
        if not theirs or plain(theirs.name) != plain(ours["Name"]):
            print(f"{name}.{ours['Name']} has another number or name in {message.full_name}")
        elif ours["Type"] not in ("wire.Ignored", "wire.Refused"):
            if theirs.is_repeated != ours["Repeated"] or not has_type(ours["Type"], theirs):
                print(f"{name}.{ours['Name']} has another type in {message.full_name}")


for full_name, root in declared["Roots"].items():
    compare(root, descriptor_pool.Default().FindMessageTypeByName(full_name))
