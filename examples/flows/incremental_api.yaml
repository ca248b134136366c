# Sends each new or changed order that is paid from a shop's API to a webhook.
flow: paid_orders
parameters: {shop: "https://shop.example.com", hook: "https://hooks.example.com", every: 1m}
source:
  http:
    url: "${shop}/orders?sort=updated_at&limit=250"
    bearer: "${env:SHOP_TOKEN}"
    every: "${every}"
    items: "$.orders[*]"
    pages: {offset: offset}
    incremental: {cursor: "$.updated_at", parameter: updated_since, lookback: 5m, ascending: true}
    fields: {id: string, status: string, total: "decimal(10,2)"}
steps:
  - where: status = 'paid'
  - select: [id, total]
sink:
  http: {url: "${hook}/orders/{id}", method: PUT}
tests:
  - name: only paid orders are sent
    given: [{id: A1, status: paid, total: 9.5}, {id: A2, status: open, total: 3}]
    expect: [{id: A1, total: 9.5}]
