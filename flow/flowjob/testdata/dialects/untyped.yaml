# Spark's dialect takes undeclared fields, parameters and the functions of flows.
flow: untyped
dialect: spark
time_zone: Asia/Tokyo
parameters: {least: 1, digits: 1}
source: {kafka: a}
steps:
  - where: price > :least and ok and kind in ('a', 'b') and at < timestamp '2026-03-01 09:00:00'
  - select:
      from: origin()
      twice: 2 * price
      rounded: round(price, :digits)
      note: coalesce(optional(note), optional(user.nick), 'none')
      discount: coalesce(optional(discount), 0)
      name: initcap(user.name) || '!'
      bucket: pmod(id, 10)
      hour: hour(at)
      utc: unix_timestamp(at) % 86400 div 3600
      day: cast(at as date)
      pair: named_struct('id', kind, 'price', price)
      first: items[0].n
      pieces: aggregate(items, 0, (sum, i) -> sum + i.n)
      tags: array_union(tags, array('z'))
      has: array_contains(transform(items, i -> i.n), 3)
      past: current_date > date '2020-01-01'
sink: console
tests:
  - given:
      - {id: 9007199254740993, price: 1.25, ok: true, kind: a, at: "2026-03-01 08:00:00", user: {name: ann}, discount: 0.5,
         items: [{n: 2}, {n: 3}], tags: [y, z]}
    expect:
      - {twice: 2.5, rounded: 1.3, note: none, discount: 0.5, name: Ann!, bucket: 3, hour: 8, utc: 23, day: 2026-03-01,
         pair: {id: a, price: 1.25}, first: 2, pieces: 5, tags: [y, z], has: true, past: true}
