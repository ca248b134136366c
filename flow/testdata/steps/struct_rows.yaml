flow: structs
source: {kafka: {topic: a, fields: {boxes: "array<array<struct<sku: string, n: int>>>"}}}
steps:
  - each: "$.boxes[*][*]"
sink: {delta: t}
tests:
  - given: [{boxes: [[{sku: a, n: 1}, {sku: b}], [], null, [null]]}]
    expect: [{sku: a, n: 1}, {sku: b, n: null}, {sku: null, n: null}]
