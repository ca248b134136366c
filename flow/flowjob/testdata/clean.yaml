flow: clean
parameters: {least: 1.5, topic: orders}
source:
  kafka:
    topic: "${topic}"
    fields: {sku: string, price: "decimal(10,2)", at: timestamp, note: "string?"}
steps:
  - where: price >= :least
  - select: {sku: upper(sku), price: price, day: cast(at as date), note: "coalesce(note, 'none')", shop: "cast(shop.name as string)", tag: "tags[0]"}
sink:
  kafka: {topic: clean, key: sku}
tests:
  - name: rows are cleaned
    given:
      - {sku: a1, price: 1.99, at: "2026-03-01T12:00:00Z", shop: {name: north}, tags: [x, y]}
      - {sku: a2, price: "0.5", at: "2026-03-01T12:00:00Z", shop: {name: north}, tags: []}
      - {sku: a3, price: "7.5", at: "2026-03-02T12:00:00Z", note: new, shop: {name: south}, tags: [1, 2]}
    expect:
      - {sku: A1, price: 1.99, day: 2026-03-01, note: none, shop: north, tag: x}
      - {sku: A3, price: "7.50", day: 2026-03-02, note: new, shop: south, tag: 1}
  - name: what cannot be used is refused
    given: ["{", {sku: a1}, {sku: a1, price: x, at: "2026-03-01T12:00:00Z", shop: 1, tags: []}, {sku: a1, price: null, at: "2026-03-01T12:00:00Z", shop: 1, tags: []}, {sku: a, price: 2, at: "2026-03-01T12:00:00Z", shop: {}, tags: [1]}, {sku: a, price: 2, at: "2026-03-01T12:00:00Z", shop: {name: s}, tags: [1]}]
    expect: [{sku: A, price: 2, day: 2026-03-01, note: none, shop: s, tag: 1}]
    refused: [no JSON record, no field "price", "\"x\" is no decimal", it is null, there is no shop.name]
  - name: fails on a row that is not there
    given: []
    expect: [{sku: A}]
  - name: fails on a record that is refused
    given: ["{"]
