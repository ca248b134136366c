project: lakehouse

topics:
  orders: {partitions: 1, retention: forever}
  carts: {partitions: 1, retention: forever}
  payments: {partitions: 1, retention: forever}
  pos_logs: {partitions: 1, retention: 7d}
  orders_refused: {partitions: 1, retention: 30d}

identities: # for weir erase
  customer: ["topic:orders.user", "topic:carts.user"]
  card: ["topic:payments.card"]

alerts:
  - {on: [orders, payments, gold.revenue], restart_loop: true, to: ops}
  - {on: bronze.competitor_prices, stale_after: 1h, to: ops}
  - {on: silver.orders, failed_checks: true, to: ops}

environments:
  dev:
    parameters: {api: "http://127.0.0.1:8090", folder: weir-data/tills}
  prod:
    cluster: weir.example.com:8081
    parameters: {api: "https://competitor.example.com", folder: /var/spool/tills}
    topics:
      orders: {partitions: 12, replicas: 3}
    jobs:
      orders: {parallelism: 4}
    channels:
      ops: {slack: "secret:slack"}
