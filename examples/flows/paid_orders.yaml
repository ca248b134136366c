# Two topics are joined: each order with its payment, if that comes within an hour. Older rows leave the state.
flow: paid-orders
sources:
  orders:
    kafka: {topic: orders, fields: {id: long, customer: string, placed: timestamp}, time: placed}
  payments:
    kafka: {topic: payments, fields: {id: string, order_id: long, amount: "decimal(10,2)", paid: timestamp}, time: paid}
steps:
  - name: paid
    sql: |
      SELECT o.id, o.customer, p.amount
      FROM orders o JOIN payments p
      ON p.order_id = o.id AND p.paid BETWEEN o.placed AND o.placed + INTERVAL 1 HOUR
sink:
  delta: {table: silver/paid_orders}
tests:
  - given:
      orders: [{id: 1, customer: ann, placed: "2026-03-01T12:00:00Z"}]
      payments: [{id: p1, order_id: 1, amount: 9.90, paid: "2026-03-01T12:05:00Z"}]
    expect: [{id: 1, customer: ann, amount: 9.90}]
