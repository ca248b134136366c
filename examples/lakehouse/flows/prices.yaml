# What a competitor asks for our products, every 15 minutes.
flow: competitor_prices
parameters: {api: "http://127.0.0.1:8090"}
source:
  http: {url: "${api}/prices", every: 15m, items: "$.items[*]"}
steps:
  - select: {product: cast(sku as string), price: "cast(price as decimal(10,2))"}
sink:
  delta: {table: bronze.competitor_prices}
