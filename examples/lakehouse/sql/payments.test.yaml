tests:
  - name: a large payment in the evening is risky, and three in a minute are a fraud
    given:
      payments:
        - {card: a, amount: 600, at: "2026-01-30T17:59:50Z"}
        - {card: a, amount: 600, at: "2026-01-30T18:00:00Z"}
        - {card: a, amount: 5, at: "2026-01-30T18:00:10Z"}
    expect:
      silver.payments:
        - {card: a, amount: 600, at: "2026-01-30T17:59:50Z", risk: 0}
        - {card: a, amount: 600, at: "2026-01-30T18:00:00Z", risk: 1}
        - {card: a, amount: 5, at: "2026-01-30T18:00:10Z", risk: 0}
      gold.frauds:
        - {card: a, third: "2026-01-30T18:00:10Z"}
