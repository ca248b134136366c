flow: set
source: {kafka: {topic: a, fields: {price: "decimal(10,2)", amount: int}}}
steps:
  - set: {price: price * 2, total: price * amount, shop: "'north'", from: origin()}
sink: {kafka: b}
tests:
  - name: replaces declared and undeclared fields, and keeps the others
    given: [{price: 1.25, amount: 3, Shop: south, note: {a: [1]}}]
    expect: [{price: 2.50, amount: 3, total: 3.75, shop: north, note: {a: [1]}}]
