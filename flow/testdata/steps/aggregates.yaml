flow: aggregates
parameters: {dear: 5}
source:
  kafka: {topic: a, time: at, fields: {shop: string, user: string, price: "decimal(10,2)", n: int, at: timestamp}}
steps:
  - name: w
    window:
      every: 1m
      by: shop
      select:
        mean: avg(price)
        users: count(distinct user)
        dear: "count(*) filter (where price > :dear)"
        per_item: "round(sum(price * n) / sum(n), 2)"
        spread: max(price) - min(price)
        label: "concat(shop, ' ', cast(count() as string))"
sink: {delta: t}
tests:
  - given:
      - {shop: a, user: ann, price: 0.10, n: 3, at: "2026-01-01T00:00:01Z"}
      - {shop: a, user: ann, price: 10.20, n: 1, at: "2026-01-01T00:00:02Z"}
      - {shop: b, user: bob, price: 1, n: 0, at: "2026-01-01T00:00:03Z"}
    expect:
      - {shop: a, start: "2026-01-01T00:00:00Z", end: "2026-01-01T00:01:00Z", mean: 5.15, users: 1, dear: 1, per_item: 2.63, spread: 10.10, label: a 2}
    refused: [has no result]
