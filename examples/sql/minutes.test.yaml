tests:
  - name: a sale that is out of order counts in its own minute
    given:
      sales:
        - {category: tea, cents: 300, at: "2026-03-01T12:00:05Z"}
        - {category: cake, cents: 450, at: "2026-03-01T12:00:30Z"}
        - {category: tea, cents: 200, at: "2026-03-01T12:01:00Z"}
        - {category: tea, cents: 100, at: "2026-03-01T12:00:59Z"}
        - {category: tea, cents: 50, at: "2026-03-01T12:01:20Z"}
    expect:
      gold.minutes:
        - {category: cake, minute: "2026-03-01T12:00:00Z", cents: 450}
        - {category: tea, minute: "2026-03-01T12:00:00Z", cents: 400}
        - {category: tea, minute: "2026-03-01T12:01:00Z", cents: 250}
      gold.minutes_so_far:
        - {category: cake, minute: "2026-03-01T12:00:00Z", cents: 450}
        - {category: tea, minute: "2026-03-01T12:00:00Z", cents: 400}
        - {category: tea, minute: "2026-03-01T12:01:00Z", cents: 250}
