flow: origins
source: {http: {url: "http://127.0.0.1/items"}}
steps:
  - each: "$.items[*]"
  - select: {price: "cast(price as decimal(10,2))", at: tick(), from: origin()}
  - select: {price: price, day: cast(at as date), from: from}
sink: {kafka: prices}
tests:
  - name: a row tells where it comes from, and one that is refused is as it came
    given: [{items: [{price: 1}, {price: soon}, {price: 2}]}]
    expect: [{price: 1, day: 2026-01-01, from: "source given at 2026-01-01T00:00:00Z:0"}, {price: 2, day: 2026-01-01, from: "source given at 2026-01-01T00:00:00Z:0"}]
    refused: ["\"soon\" is no decimal(10,2)"]
