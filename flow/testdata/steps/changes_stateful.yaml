flow: changes-stateful
source: {mysql: {table: stock, fields: {id: long, sku: string}}}
steps:
  - {name: once, dedupe: {by: id, within: 1h}}
  - {name: titles, enrich: {by: sku, file: ../testdata/steps/changes_titles.csv, add: {title: string}}}
  - sample: 100%
  - select: [id, title]
sink: {opensearch: {url: "http://127.0.0.1:1", index: stock, id: id}}
tests:
  - name: dedupe passes a delete and forgets its key, and a lookup needs no match for it
    given:
      - {id: 1, sku: a}
      - {id: 1, sku: b}
      - {_change_type: delete, id: 1}
      - {id: 1, sku: b}
      - {_change_type: delete, id: 2, sku: unknown}
    expect: [{id: 1, title: tea}, {_change_type: delete, id: 1}, {id: 1, title: milk}, {_change_type: delete, id: 2}]
