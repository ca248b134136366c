# A window has all aggregate functions, and its days are local: this one has 23 hours.
flow: window
time_zone: Europe/Oslo
source: {kafka: {topic: a, fields: {n: int, s: string, at: timestamp}, time: at}}
steps:
  - window:
      every: 1d
      select:
        rows: count()
        large: count_if(n > 1)
        spread: var_pop(n)
        middle: median(n)
        top: max_by(s, n)
        earliest: first(s)
        names: array_join(collect_set(s), '+')
        paid: sum(price)
    name: result
sink: console
tests:
  - given:
      - {n: 1, s: a, price: 1.5, at: "2026-03-28T23:30:00Z"}
      - {n: 3, s: b, price: 2, at: "2026-03-29T21:30:00Z"}
    expect:
      - {start: "2026-03-28T23:00:00Z", end: "2026-03-29T22:00:00Z", rows: 2, large: 1, spread: 1, middle: 2, top: b,
         earliest: a, names: a+b, paid: 3.5}
