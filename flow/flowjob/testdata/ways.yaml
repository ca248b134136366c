flow: ways
source: {kafka: {topic: a, fields: {n: long, kind: "string?"}}}
steps:
  - route: {all: {even: n % 2 = 0, big: n > 10 / length(kind), rest: otherwise}}
sinks: {even: console, big: console, rest: console}
tests:
  - given: [{n: 1, kind: a}, {n: 2, kind: a}, {n: 20, kind: a}, {n: 21, kind: a}, {n: 4, kind: ""}, {n: 3, kind: null}]
    expect:
      even: [{n: 2, kind: a}, {n: 20, kind: a}]
      big: [{n: 20, kind: a}, {n: 21, kind: a}]
      rest: [{n: 1, kind: a}, {n: 3, kind: null}]
    refused: ["10 / 0"]
