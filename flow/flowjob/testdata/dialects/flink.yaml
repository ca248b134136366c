flow: flink
dialect: flink
source: {kafka: {topic: a, fields: {n: int, a: "array<int>"}}}
steps:
  - select: {half: n / 2, first: "a[1]"}
  - sql: SELECT half / 2 AS quarter, `first`, char_length('\n') AS two FROM input
    name: result
sink: console
tests:
  - given: [{n: 7, a: [5, 6]}]
    expect: [{quarter: 1, first: 5, two: 2}]
