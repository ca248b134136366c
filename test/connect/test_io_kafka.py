# mypy: allow-untyped-decorators
"""The format kafka in batch. Real Spark must pass the same checks, against the same broker."""

import json
import uuid
from typing import Any

import pytest
from harness import Weir, connect, rows
from pyspark.errors import AnalysisException, PySparkException

RECORD = "key string, value string, partition int, headers array<struct<key: string, value: binary>>"


class Topic:
    def __init__(self, spark: Any, cluster: Weir) -> None:
        self.spark, self.name = spark, "batch-" + uuid.uuid4().hex
        self.brokers = {"kafka.bootstrap.servers": cluster.env["WEIR_KAFKA"]}
        cluster.run("topic", "create", self.name, "--partitions", "3")

    def write(self, frame: Any, mode: str = "append") -> None:
        frame.write.format("kafka").options(topic=self.name, **self.brokers).mode(mode).save()

    def read(self, **options: Any) -> Any:
        source = {} if "subscribePattern" in options else {"subscribe": self.name}
        return self.spark.read.format("kafka").options(**source, **options, **self.brokers).load()

    def values(self, **options: Any) -> list[str]:
        return [value for (value,) in rows(self.read(**options).selectExpr("string(value)"))]

    def offsets(self, *offsets: int) -> str:
        return json.dumps({self.name: dict(enumerate(offsets))})


def check_records(topic: Topic) -> None:
    given = [("k", "v", 2, [("h", b"1"), ("h", None)]), (None, "", 0, None), ("", None, 1, None)]
    topic.write(topic.spark.createDataFrame(given, RECORD))
    read = topic.read(includeHeaders=True)
    assert read.columns == ["key", "value", "topic", "partition", "offset", "timestamp", "timestampType", "headers"]
    assert rows(read.selectExpr("string(key)", "string(value)", "partition", "headers")) == sorted(given, key=repr)
    assert set(rows(read.select("topic", "offset", "timestampType"))) == {(topic.name, 0, 0)}

    # Each action reads again. The column topic stands for the option, and keys get the partitions of Java's client.
    keyed = topic.spark.range(6).selectExpr(f"'{topic.name}' AS topic", "'n' || id AS key", "'keyed' AS value", "id")
    keyed.write.format("kafka").options(**topic.brokers).save()
    partitions = read.where("string(value) = 'keyed'").orderBy("key").select("partition").collect()
    assert [p for (p,) in partitions] == [1, 1, 2, 0, 2, 1]


def check_ranges(topic: Topic) -> None:
    numbers = topic.spark.range(9).coalesce(1).orderBy("id")
    topic.write(numbers.selectExpr("string(id) AS value", "int(id % 3) AS partition"))
    everything = list("012345678")
    assert topic.values() == topic.values(subscribePattern=topic.name + "|none") == everything
    between = {"startingOffsets": topic.offsets(1, -2, 3), "endingOffsets": topic.offsets(2, -1, 3)}
    assert topic.values(**between) == list("1347")
    assert topic.values(startingTimestamp=0) == everything
    assert topic.values(endingTimestamp=0) == []

    beyond = {"endingOffsets": topic.offsets(1, 1, 4), "kafkaConsumer.pollTimeoutMs": 1000}
    assert topic.values(failOnDataLoss=False, **beyond) == list("01258")
    for wrong in (
        beyond,
        {"startingOffsets": "latest"},
        {"startingOffsets": topic.offsets(0, 0, -1)},
        {"endingOffsets": topic.offsets(1, 1, -2)},
        {"startingOffsets": topic.offsets(0, 0)},
    ):
        with pytest.raises(PySparkException):
            topic.values(**wrong)
    for frame, mode in (
        (numbers, "append"),
        (numbers.selectExpr("id AS value"), "append"),
        (numbers.selectExpr("string(id) AS value"), "overwrite"),
    ):
        with pytest.raises(PySparkException):
            topic.write(frame, mode)
    assert topic.values() == everything


@pytest.mark.parametrize("check", [check_records, check_ranges])
def test_weir(spark: Any, cluster: Weir, check: Any) -> None:
    check(Topic(spark, cluster))


@pytest.mark.parametrize("check", [check_records, check_ranges])
def test_real_spark(real: Any, cluster: Weir, check: Any) -> None:
    check(Topic(real, cluster))


def test_many_records(spark: Any, cluster: Weir) -> None:
    topic = Topic(spark, cluster)
    topic.write(spark.range(10_000).selectExpr("string(id) AS value"))
    assert sorted(map(int, topic.values())) == list(range(10_000))


def test_a_failed_query_writes_nothing(spark: Any, cluster: Weir) -> None:
    topic = Topic(spark, cluster)
    with pytest.raises(PySparkException, match="the last row"):
        topic.write(spark.range(50_000).selectExpr("if(id < 49999, 'v', raise_error('the last row')) AS value"))
    with pytest.raises(AnalysisException, match="needs a column named value"):
        topic.write(spark.range(1))
    assert topic.values() == []


def test_a_shared_server_reaches_no_broker(cluster: Weir) -> None:
    with connect(cluster.env["SHARED_REMOTE"]) as shared:
        topic = Topic(shared, cluster)
        with pytest.raises(PySparkException, match="weir run"):
            topic.values()
        with pytest.raises(PySparkException, match="weir run"):
            topic.write(shared.sql("SELECT 'v' AS value"))
