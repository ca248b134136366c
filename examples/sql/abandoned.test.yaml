tests:
  # Bob checks out a microsecond before the boundary, and Cat on it. Dan's checkout overtakes his add. Eve's second
  # add, on the boundary, is another cart.
  - name: the sample has three abandoned carts
    given: {carts: carts.jsonl}
    expect:
      gold.abandoned:
        - {shopper: ann, last_add: "2026-03-01T12:02:00Z"}
        - {shopper: cat, last_add: "2026-03-01T12:00:00Z"}
        - {shopper: eve, last_add: "2026-03-01T12:01:00Z"}
  - name: other events neither save nor prolong a cart
    given:
      carts:
        - {shopper: ann, kind: add, ts: "2026-03-01T12:00:00Z"}
        - {shopper: bob, kind: add, ts: "2026-03-01T12:00:00Z"}
        - {shopper: ann, kind: view, ts: "2026-03-01T12:01:00Z"}
        - {shopper: bob, kind: view, ts: "2026-03-01T12:01:00Z"}
        - {shopper: bob, kind: checkout, ts: "2026-03-01T12:02:00Z"}
    expect:
      gold.abandoned: [{shopper: ann, last_add: "2026-03-01T12:00:00Z"}]
