# Avro from a schema registry goes to a table with the types of its schema. A field that producers add becomes a column.
# The registry is the setting connections.kafka.default.schema.registry.url.
flow: registry
source:
  kafka: {topic: orders, format: avro}
steps:
  - where: quantity > 0
  - drop: card
sink:
  delta: {table: bronze/orders, new_fields: columns}
tests:
  - given: [{id: 1, quantity: 2, card: "4111"}, {id: 2, quantity: 0, card: "4111"}]
    expect: [{id: 1, quantity: 2}]
