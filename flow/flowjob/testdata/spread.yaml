flow: spread
source: {kafka: {topic: a, fields: {sku: string, n: int}}}
steps:
  - select: [sku, n]
  - spread: sku
sinks: {north: {kafka: b}, south: {kafka: c}}
tests:
  - given: [{sku: a, n: 1}, {sku: b, n: 2}, {sku: a, n: 3}, {sku: b, n: 4}]
    expect:
      south: [{sku: a, n: 1}, {sku: a, n: 3}]
      north: [{sku: b, n: 2}, {sku: b, n: 4}]
