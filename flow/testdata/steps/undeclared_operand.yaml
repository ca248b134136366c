flow: operand
source: {kafka: {topic: a, fields: {qty: long}}}
steps:
  - select: {total: qty * price, share: "coalesce(12 / parts, 0)", cut: cast(qty * 1.5 * parts as long), exact: cast(qty * price as double)}
sink: {kafka: b}
tests:
  - name: a fraction is never cut without a cast
    given: [{qty: 3, price: 2, parts: 3}, {qty: 2, price: 2.5, parts: 4}, {qty: 3, price: 2.5, parts: 4}, {qty: 1, price: 1, parts: 5}]
    expect:
      - {total: 6, share: 4, cut: 13, exact: 6}
      - {total: 5, share: 3, cut: 12, exact: 5}
      - {total: 7.5, share: 3, cut: 18, exact: 7.5}
      - {total: 1, share: 2.4, cut: 7, exact: 1}
