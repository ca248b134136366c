flow: ranges
source: {kafka: {topic: sales, fields: {at: timestamp, n: long}, time: at}}
steps:
  - window: {every: 1m, select: {n: sum(n)}}
    name: minutes
  - select: {n: n, from: origin()}
sink: {kafka: minutes}
tests:
  - name: a result tells how many rows it has, and from where to where
    given: [{at: "2026-03-01T12:00:01Z", n: 1}, {at: "2026-03-01T12:00:02Z", n: 2}, {at: "2026-03-01T12:01:02Z", n: 4}]
    expect: [{n: 3, from: "minutes 2 rows: source given:0-1"}, {n: 4, from: "minutes 1 rows: source given:2-2"}]
