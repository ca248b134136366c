flow: changes-each
source: {mysql: {table: orders, fields: {id: long, skus: "array<string>"}}}
steps:
  - each: {sku: "$.skus[*]"}
  - select: [id, sku]
sink: {mysql: {table: lines, key: [id, sku]}}
tests:
  - name: an update deletes the old elements
    given:
      - {_change_type: update_preimage, id: 1, skus: [a, b]}
      - {_change_type: update_postimage, id: 1, skus: [b]}
      - {_change_type: delete, id: 2, skus: []}
    expect: [{_change_type: delete, sku: a}, {_change_type: delete, sku: b}, {id: 1, sku: b}]
  - name: a delete without its array has a null element
    given: [{_change_type: delete, id: 1}]
    expect: [{_change_type: delete, id: 1, sku: null}]
