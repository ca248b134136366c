flow: star
source: {kafka: {topic: a, fields: {id: long, name: string}}}
steps:
  - select: {name: upper(name), "*": "*", twice: id * 2}
  - drop: debug
sinks:
  topic: {kafka: b}
  table: {delta: t}
tests:
  - name: a table has no place for an undeclared field
    given: [{id: 1, name: a, debug: true}, {id: 2, name: b, extra: 1}]
    expect:
      topic: [{name: A, id: 1, twice: 2}, {name: B, id: 2, twice: 4, extra: 1}]
      table: [{name: A, id: 1, twice: 2}]
    refused: ["does not declare (extra)"]
