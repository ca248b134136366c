# A flow without a dialect has Spark's, so an undeclared factor keeps its digits.
flow: default
parameters: {charged: TRUE}
source: {kafka: {topic: a, fields: {amount: "decimal(10,2)", x: double}}}
steps:
  - where: ":charged"
  - select: {fee: amount * rate, text: to_json(x)}
sink: console
tests:
  - given: [{amount: 1.25, rate: 0.0149, x: 25000000}]
    expect: [{fee: 0.018625, text: "25000000.0"}]
