flow: through
source: {kafka: {topic: a, fields: {price: double}}}
steps: [{where: price < 2 and kind = 'x'}]
sink: {kafka: {topic: b, key: sku}}
tests:
  - given: ['{"b":1.10, "price":"1.5","kind":"x","sku":7 ,"c":{"d":[]}}', '{"price":3,"kind":"x","sku":7}']
    expect: [{b: 1.10, price: 1.5, kind: x, sku: 7, c: {d: []}}]
