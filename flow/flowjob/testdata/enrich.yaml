flow: enriched
source: {kafka: {topic: a, fields: {id: long, sku: string}}}
steps:
  - enrich: {by: sku, file: testdata/products.csv, key: article, add: {name: string, price: "decimal(10,2)?"}}
    name: products
  - limit: {rows: 1000}
    name: slowly
  - sample: 100%
  - select: {id: id, name: upper(name), price: price}
sink: {delta: {table: t}}
errors: {files: {path: refused}}
tests:
  - given: [{id: 1, sku: "007"}, {id: 2, sku: b}, {id: 3, sku: gone}]
    expect: [{id: 1, name: TEA, price: 1.50}, {id: 2, name: COFFEE, price: null}]
    refused: ["nothing is found for name"]
