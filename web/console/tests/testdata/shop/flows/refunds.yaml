# It fails on a refund without items.
flow: refunds
source:
  kafka: {topic: refunds, fields: {id: long, amount: long, items: long}}
steps:
  - select: {id: id, per_item: amount / items}
sink:
  delta: bronze.refunds
