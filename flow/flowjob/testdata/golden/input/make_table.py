"""Writes the Delta table `types` with delta-rs. Its data file is also the Parquet input of the tests."""

from datetime import date, datetime, timezone
from decimal import Decimal

import pyarrow as pa
from deltalake import write_deltalake

UTC = timezone.utc
POINT = pa.struct([("n", pa.int64()), ("m", pa.decimal128(6, 2)), ("day", pa.date32()), ("tags", pa.list_(pa.string()))])


def main() -> None:
    times = [datetime(2026, 3, 1, 12, 0, 0, 123456), datetime(1969, 12, 31, 23, 59, 59)]
    columns = {
        "l": (pa.int64(), [9007199254740993, -7]),
        "h": (pa.int16(), [300, -1]),
        "f": (pa.float32(), [0.1, 1.5]),
        "x": (pa.float64(), [0.1, 1e21]),
        "m": (pa.decimal128(10, 2), [Decimal("10.20"), Decimal("-0.10")]),
        "wide": (pa.decimal128(38, 10), [Decimal("1234567890123456789012345678.0123456789"), Decimal(7)]),
        "s": (pa.string(), ['é, "quoted"', "007"]),
        "b": (pa.bool_(), [True, False]),
        "d": (pa.date32(), [t.date() for t in times]),
        "t": (pa.timestamp("us", "UTC"), [t.replace(tzinfo=UTC) for t in times]),
        "z": (pa.timestamp("us"), times),
        "y": (pa.binary(), [b"\x00\xff", b""]),
        "list": (pa.list_(pa.int64()), [[1, None, 3], []]),
        "point": (POINT, [{"n": 1, "m": Decimal("1.50"), "day": date(2026, 3, 1), "tags": ["a"]}, {}]),
    }
    table = {"id": pa.array([1, 2, 3], pa.int32())}
    table |= {name: pa.array([*values, None], kind) for name, (kind, values) in columns.items()}
    write_deltalake("types", pa.table(table))


if __name__ == "__main__":
    main()
