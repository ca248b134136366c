flow: typed
source:
  kafka:
    topic: a
    fields:
      id: long
      buyer: "struct<name: string, city: string>"
      items: "array<struct<sku: string, price: decimal(10,2), tags: array<string>>>?"
steps:
  - each: {item: items}
  - each: {tag: item.tags}
  - select: {id: id, city: buyer.city, sku: item.sku, gross: item.price * 2, tag: tag, buyer: buyer}
sink: {delta: t}
tests:
  - given:
      - {id: 1, buyer: {name: ann, city: Leeds}, items: [{sku: a, price: 0.1, tags: [x, y]}, {sku: b, price: 1}]}
      - {id: 2, buyer: {name: bob}}
      - {id: 3, buyer: {name: cy}, items: [{sku: c, price: cheap}]}
    expect:
      - {id: 1, city: Leeds, sku: a, gross: 0.20, tag: x, buyer: {name: ann, city: Leeds}}
      - {id: 1, city: Leeds, sku: a, gross: 0.20, tag: y, buyer: {name: ann, city: Leeds}}
    refused: ["items[0].price"]
