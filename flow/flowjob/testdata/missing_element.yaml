flow: missing_element
source: {files: {path: in}}
steps:
  - set: {sku: "order.items[1].sku"}
sink: {kafka: {topic: out}}
errors: {files: {path: refused}}
tests:
  - given: [{order: {items: [{sku: a}]}}]
    expect: []
    refused: ["items[1].sku"]
