flow: sql
source: {kafka: {topic: sales, fields: {shop: string, price: "decimal(10,2)", at: timestamp}, time: at}}
steps:
  - where: price > 0
  - name: best
    sql: |
      SELECT window_start AS minute, shop, sum(price) AS total
      FROM TABLE(TUMBLE(TABLE input, DESCRIPTOR(at), INTERVAL '1' MINUTE))
      GROUP BY window_start, window_end, shop
  - set: {twice: total * 2}
sink: console
tests:
  - given:
      - {shop: a, price: 1.5, at: "2026-03-01T12:00:01Z", other: 1}
      - {shop: a, price: 2, at: "2026-03-01T12:00:02Z"}
      - {shop: a, price: -1, at: "2026-03-01T12:00:03Z"}
    expect:
      - {minute: "2026-03-01T12:00:00Z", shop: a, total: 3.5, twice: 7}
