# A stored flow without a dialect keeps its values, but does not round an undeclared factor.
flow: stored
source: {kafka: {topic: a, fields: {n: int, s: string, x: double, a: "array<int>", amount: "decimal(10,2)"}}}
steps:
  - where: tag ilike 'A%' and now() > timestamp '2020-01-01'
  - select:
      wide: n + 1
      sum: cast('12' + 1 as string)
      real: cast(x as string)
      list: cast(a as string)
      json: to_json(array(1.50))
      end: regexp_like(s, '7$')
      half: n div 2
      word: cast('yes' as boolean)
      behind: regexp_extract(s, '(?<=b)[0-9]+', 0)
      branch: if(n > 0, n + 1, regexp_count(s, '(?<=b)1'))
      back: reverse(split(tag, '-'))
      both: a || array(3)
      skus: transform(filter(items, i -> i.n > 1), i -> upper(i.sku))
      next: try_cast(nifi_el('n:plus(1)', 'n', count) as int)
      total: price * count
      fee: cast(amount * rate as decimal(18,6))
sink: console
tests:
  - given:
      - {n: 2147483647, s: "b17\n", x: 25000000, a: [1, 2], tag: a-b, price: 1.5, count: 3, amount: 1.25, rate: 0.0149,
         items: [{sku: p, n: 1}, {sku: q, n: 1.5}]}
    expect:
      - {wide: 2147483648, sum: "13.0", real: "25000000.0", list: "[1,2]", json: "[1.50]", end: false, half: 1073741823,
         word: true, behind: "17", branch: 2147483648, back: [b, a], both: [1, 2, 3], skus: [Q], next: 4, total: 4.5,
         fee: 0.018625}
