flow: keyed
source: {kafka: {topic: a, fields: {id: long, shop: "string?", price: "decimal(10,2)", weight: double, at: timestamp}, time: at}}
steps:
  - dedupe: {by: id, within: 1h}
    name: once
  - window:
      every: 1m
      by: shop
      select: {sales: count(), revenue: sum(price), dearest: max(price), lightest: min(weight), mean: avg(price * 2), ids: sum(id)}
    name: per_minute
  - route: {big: revenue >= 10, small: otherwise}
sinks:
  big: {delta: {table: big}}
  small: console
tests:
  - given:
      - {id: 1, shop: n, price: 4, weight: 2.5, at: "2026-03-01T12:00:01Z"}
      - {id: 2, shop: n, price: 6.50, weight: 1.5, at: "2026-03-01T12:00:59Z"}
      - {id: 1, shop: n, price: 4, weight: 2.5, at: "2026-03-01T12:00:01Z"}
      - {id: 3, shop: n, price: 1, weight: 1, at: "2026-03-01T12:01:00Z"}
      - {id: 4, price: 1, weight: 1, at: "2026-03-01T12:01:00Z"}
    expect:
      big: [{shop: n, start: "2026-03-01T12:00:00Z", end: "2026-03-01T12:01:00Z", sales: 2, revenue: 10.50, dearest: 6.50, lightest: 1.5, mean: 10.5, ids: 3}]
      small:
        - {shop: null, start: "2026-03-01T12:01:00Z", end: "2026-03-01T12:02:00Z", sales: 1, revenue: 1, dearest: 1, lightest: 1, mean: 2, ids: 4}
        - {shop: n, start: "2026-03-01T12:01:00Z", end: "2026-03-01T12:02:00Z", sales: 1, revenue: 1, dearest: 1, lightest: 1, mean: 2, ids: 3}
