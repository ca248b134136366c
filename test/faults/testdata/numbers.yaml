flow: faults
source:
  kafka: {topic: in, fields: {id: long, key: long}}
steps:
  - dedupe: {by: id, within: 24h}
    name: once
  - select: {id: id, key: key, count: "cast((id - key) / 997 as long) + 1"}
  - select: {id: id, key: key, count: count, sum: "count * key + 997 * cast(count * (count - 1) / 2 as long)"}
sinks:
  table: {delta: {table: gold/out}}
  topic: {kafka: {topic: out, key: key}}
