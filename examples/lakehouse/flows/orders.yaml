# Every order of the shops, as it came, but for records that are no orders.
flow: orders
source:
  kafka: {topic: orders, fields: {id: long, user: string, region: string, product: string, quantity: int, price: "decimal(10,2)", at: timestamp}}
steps:
  - select: {id: id, user: user, region: region, product: product, quantity: quantity, price: price, sold_at: at, day: cast(at as date)}
sink:
  delta: {table: bronze.orders, partition_by: day}
errors: {kafka: {topic: orders_refused}}
