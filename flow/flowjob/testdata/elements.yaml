flow: elements
source: {files: {path: in}}
steps:
  - each: "$[*]"
  - where: price > 1 and optional(gone) is null
sink: {kafka: {topic: out}}
errors: {files: {path: refused}}
tests:
  - given: [[{sku: a, price: 2, x: {y: [1, null, "z"]}}, {sku: b, price: 1}, {sku: c, price: 3, gone: true}, {sku: d}]]
    expect: [{sku: a, price: 2, x: {y: [1, null, z]}}]
    refused: [there is no price]
