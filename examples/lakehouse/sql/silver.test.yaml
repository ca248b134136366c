tests:
  - name: an order counts once, and one with a negative price is kept apart
    given:
      bronze.orders:
        - &good {id: 1, user: u1, region: west, product: p01, quantity: 2, price: 1.50, sold_at: "2026-01-30T09:00:00Z", day: 2026-01-30}
        - *good
        - &bad {id: 2, user: u1, region: west, product: p01, quantity: 1, price: -1.50, sold_at: "2026-01-30T09:00:00Z", day: 2026-01-30}
    expect:
      silver.orders: [*good]
      silver.orders_quarantine: [*bad]
