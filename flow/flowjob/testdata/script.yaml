flow: script
source: {kafka: {topic: a, fields: {sku: string, n: int}}}
steps:
  - name: answers
    script:
      command: [sed, -u, -e, '/"n":0/s/.*/null/', -e, '/"n":1/s/.*/"no ones"/', -e, '/"n":2/s/.*/[{"sku":"x","n":2},{"sku":"y"}]/', -e, '/"n":3/s/.*/{"n":3}/']
      fields: {sku: string, n: "int?"}
sink: {kafka: b}
tests:
  - given: [{sku: a, n: 5}, {sku: b, n: 0}, {sku: c, n: 1}, {sku: d, n: 2}, {sku: e, n: 3}, {sku: f, n: 6}]
    expect: [{sku: a, n: 5}, {sku: x, n: 2}, {sku: y, n: null}, {sku: f, n: 6}]
    refused: [no ones, the script answers]
