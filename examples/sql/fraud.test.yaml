tests:
  - name: what Ann and Cat may do under the first limit is reported under the second
    given: {limits: limits.jsonl, payments: payments.jsonl}
    expect:
      gold.fraud:
        - {card: bob, ts: "2026-03-01T12:00:50Z", cents: 11000, payments: 2}
        - {card: ann, ts: "2026-03-01T12:02:10Z", cents: 6000, payments: 1}
        - {card: cat, ts: "2026-03-01T12:03:30Z", cents: 200, payments: 2}
