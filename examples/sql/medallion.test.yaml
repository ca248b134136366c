tests:
  - name: each order counts once, and other lines are kept aside
    given:
      lines:
        - {line: "o-1; Berlin; 12.50; 2026-03-01T12:00:00Z"}
        - {line: "o-2;paris ; 7.00; 2026-03-01T12:01:00Z"}
        - {line: "o-1; Berlin; 12.50; 2026-03-01T12:00:00Z"}
        - {line: "o-3; BERLIN; 0.25; 2026-03-01T12:02:00Z"}
        - {line: "o-4; Paris; twelve; 2026-03-01T12:03:00Z"}
        - {line: "o-5; Paris; 3.00; after lunch"}
        - {line: "the till was restarted"}
        - {line: "o-6; Paris; 123456789.00; 2026-03-01T12:04:00Z"}
        - {line: "o-7; Paris; 1.50; 2026-03-01T12:05:00Z"}
    expect:
      silver.orders:
        - {id: o-1, shop: berlin, amount: 12.50, ordered: "2026-03-01T12:00:00Z"}
        - {id: o-2, shop: paris, amount: 7.00, ordered: "2026-03-01T12:01:00Z"}
        - {id: o-3, shop: berlin, amount: 0.25, ordered: "2026-03-01T12:02:00Z"}
        - {id: o-7, shop: paris, amount: 1.50, ordered: "2026-03-01T12:05:00Z"}
      quarantine.orders:
        - {line: "o-4; Paris; twelve; 2026-03-01T12:03:00Z", reason: no amount}
        - {line: "o-5; Paris; 3.00; after lunch", reason: no time}
        - {line: "the till was restarted", reason: no amount}
        - {line: "o-6; Paris; 123456789.00; 2026-03-01T12:04:00Z", reason: no amount}
      gold.shops:
        - {shop: berlin, orders: 2, revenue: 12.75}
        - {shop: paris, orders: 2, revenue: 8.50}
