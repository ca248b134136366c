tests:
  - name: a price holds from its own time on
    given:
      prices:
        - {product: tea, cents: 300, from: "2026-03-01T12:00:00Z"}
        - {product: cake, cents: 450, from: "2026-03-01T12:05:00Z"}
        - {product: tea, cents: 350, from: "2026-03-01T12:10:00Z"}
      items:
        - {user: ann, product: tea, at: "2026-03-01T12:01:00Z"}
        - {user: ann, product: cake, at: "2026-03-01T12:02:00Z"}
        - {user: cat, product: tea, at: "2026-03-01T12:10:00Z"}
        - {user: bob, product: tea, at: "2026-03-01T12:09:59Z"}
        - {user: bob, product: cake, at: "2026-03-01T12:11:00Z"}
    expect:
      gold.priced:
        - {user: ann, product: tea, at: "2026-03-01T12:01:00Z", cents: 300}
        - {user: ann, product: cake, at: "2026-03-01T12:02:00Z", cents: null}
        - {user: cat, product: tea, at: "2026-03-01T12:10:00Z", cents: 350}
        - {user: bob, product: tea, at: "2026-03-01T12:09:59Z", cents: 300}
        - {user: bob, product: cake, at: "2026-03-01T12:11:00Z", cents: 450}
