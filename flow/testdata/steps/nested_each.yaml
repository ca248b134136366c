flow: nested
source: {kafka: a}
steps:
  - each: "$.shops[*].orders[*]"
  - each: {item: "$.items[*]"}
  - set: {sku: item.sku}
  - drop: [item, items]
sink: {kafka: b}
tests:
  - given:
      - shops:
          - orders: [{id: 1, items: [{sku: a}, {sku: b}]}, {id: 2, items: []}]
          - orders: []
          - orders: [{id: 3, items: [{sku: c}]}]
      - shops: [{orders: 7}]
    expect: [{id: 1, sku: a}, {id: 1, sku: b}, {id: 3, sku: c}]
    refused: ["[*].orders is no array"]
