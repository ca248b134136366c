flow: lines
sources:
  north: {kafka: {topic: north}}
  south: {files: {path: south}}
steps:
  - where: total > 10
  - each: {line: "$.lines[*]"}
  - select: {order: cast(id as long), sku: cast(line.sku as string), sum: cast(line.price as double) * cast(line.amount as long)}
sinks:
  lines: {delta: {table: lines, key: [order, sku], newest_by: sum}}
  copy: console
tests:
  - given:
      north: [{id: 1, total: 20, lines: [{sku: a, price: 2.5, amount: 4}, {sku: b, price: 1, amount: 10}], more: 1}]
      south: [{id: 2, total: 11, lines: [{sku: c, price: 11, amount: 1}]}, {id: 3, total: 1, lines: []}, {id: 4, total: 12, lines: 3}]
    expect:
      lines: [{order: 1, sku: a, sum: 10}, {order: 1, sku: b, sum: 10}, {order: 2, sku: c, sum: 11}]
      copy: [{order: 1, sku: a, sum: 10}, {order: 1, sku: b, sum: 10}, {order: 2, sku: c, sum: 11}]
    refused: [lines is no array]
