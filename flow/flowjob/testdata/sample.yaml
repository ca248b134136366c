flow: sampled
source: {kafka: {topic: a, fields: {n: long}}}
steps: [{sample: 50%}]
sink: {kafka: {topic: b}}
tests:
  - given: [{n: 1}, {n: 2}, {n: 3}, {n: 4}, {n: 5}, {n: 6}, {n: 7}, {n: 8}]
    expect: [{n: 1}, {n: 2}, {n: 6}, {n: 7}]
