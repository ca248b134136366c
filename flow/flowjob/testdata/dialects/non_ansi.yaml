# The mode applies to declared and undeclared fields, and to queries.
flow: non-ansi
ansi: false
source: {kafka: {topic: a, fields: {n: int, s: string}}}
steps:
  - select: {s: s, wrapped: n + 1, ratio: cast(a / b as double), number: cast(word as int)}
  - sql: SELECT wrapped, ratio, number, cast(s AS int) AS s FROM input
    name: result
sink: console
tests:
  - given: [{n: 2147483647, s: x, a: 1, b: 0, word: x}, {n: 1, s: "1", a: 1, b: 2, word: "7"}]
    expect: [{wrapped: -2147483648, ratio: null, number: null, s: null}, {wrapped: 2, ratio: 0.5, number: 7, s: 1}]
