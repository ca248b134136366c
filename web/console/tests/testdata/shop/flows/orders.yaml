# Orders go from Kafka to the lake.
flow: orders
source:
  kafka:
    topic: orders     # written by the tills
    fields: {id: long, shop: string, price: "decimal(10,2)", at: timestamp}
steps:
  # Free orders are tests.
  - where: price > 0
  - select: {id: id, shop: shop, price: price, sold_at: at}
sink:
  delta: {table: bronze.orders}
errors:
  delta: {table: quarantine.orders}
