flow: pass_undeclared
source: {kafka: in}
sink: {kafka: out}
tests:
  - given:
      - '{"b":1,"a":1.50,"c":1e3,"big":12345678901234567890123,"t":"é\n\u0001","n":null,"o":{"z":[1,{"y":2}],"a":true}}'
      - '{}'
      - '{"a":1,"a":2}'
      - '[1]'
      - '{"cut":'
---
flow: pass_partly_declared
source: {kafka: {topic: in, fields: {id: long, price: "decimal(10,2)?", note: "string?"}}}
steps: [{where: id > 0}]
sink: {kafka: out}
tests:
  - given:
      - '{"z":1.10,"id":"1","a":{"k":[]},"price":2}'
      - '{"id":2,"note":null}'
      - '{"ID":3,"Note":"other case"}'
      - '{"id":0}'
      - '{"id":null}'
      - '{"note":"no id"}'
---
flow: declared_numbers
source: {kafka: {topic: in, fields: {l: "long?", i: "int?", d: "double?", f: "float?", m: "decimal(6,2)?"}}}
sink: {kafka: out}
tests:
  - given:
      - '{"l":9223372036854775807,"i":-2147483648,"d":0.1,"f":0.1,"m":9999.99}'
      - '{"l":"7","i":"7","d":"7","f":"7","m":"7"}'
      - '{"l":7.0,"i":7e2,"d":1e300,"f":1.5,"m":1.500}'
      - '{"d":-0.0}'
      - '{"l":7.5}'
      - '{"l":9223372036854775808}'
      - '{"i":2147483648}'
      - '{"m":10000}'
      - '{"m":1.005}'
      - '{"l":true}'
      - '{"l":""}'
---
flow: declared_others
source:
  kafka:
    topic: in
    fields: {s: "string?", b: "boolean?", t: "timestamp?", z: "timestamp_ntz?", d: "date?", y: "binary?", v: "variant?"}
sink: {kafka: out}
tests:
  - given:
      - '{"s":"é","b":true,"t":"2026-03-01T12:00:00.123456+02:00","z":"2026-03-01T12:00:00","d":"2026-03-01"}'
      - '{"y":"AP8=","v":{"b":[1,2.50],"a":null}}'
      - '{"v":"text"}'
      - '{"v":null}'
      - '{"s":12.50}'
      - '{"s":{"a":1}}'
      - '{"b":"true"}'
      - '{"b":1}'
      - '{"t":"2026-03-01 12:00:00"}'
      - '{"t":"2026-03-01"}'
      - '{"t":1772366400}'
      - '{"t":"2026-03-01T12:00:00.123456789Z"}'
      - '{"z":"2026-03-01T12:00:00Z"}'
      - '{"d":"2026-02-30"}'
      - '{"y":"not base64!"}'
---
flow: names_with_separators
source: {kafka: {topic: in, fields: {order_id: long}}}
sink: {kafka: out}
tests:
  - given: ['{"Order ID":1}', '{"orderId":2}', '{"order-id":3,"order_id":4}']
---
flow: where_undeclared_text
source: {kafka: in}
steps: [{where: kind = 'sale'}]
sink: {kafka: out}
tests:
  - given: [{kind: sale, n: 1}, {kind: refund}, {kind: null}, {n: 2}, {kind: 1}, {kind: [sale]}, {KIND: sale}]
---
flow: where_undeclared_number
source: {kafka: in}
steps: [{where: n > 1}]
sink: {kafka: out}
tests:
  - given: [{n: 2}, {n: 1}, {n: 1.5}, {n: "3"}, {n: three}, {n: true}, {n: null}, '{"n":12345678901234567890123}']
---
flow: where_two_undeclared
source: {kafka: in}
steps: [{where: a < b}]
sink: {kafka: out}
tests:
  - given: [{a: 9, b: 10}, {a: "9", b: "10"}, {a: 1, b: 1.5}, {a: x, b: y}, {a: 1, b: "2"}, {a: null, b: 1}]
---
flow: where_optional
source: {kafka: in}
steps: [{where: optional(discount) is null or optional(shop.name) = 'north'}]
sink: {kafka: out}
tests:
  - given: [{}, {discount: null}, {discount: 1}, {discount: 1, shop: {name: north}}, {discount: 1, shop: 3}]
---
flow: where_operators
parameters: {least: 2, prefix: a}
source: {kafka: {topic: in, fields: {n: "long?", s: "string?"}}}
steps:
  - where: "n between :least and 9 and n not in (4, 5) or s like :prefix || '%'"
sink: {kafka: out}
tests:
  - given: [{n: 1}, {n: 2}, {n: 4}, {s: ab}, {n: 4, s: ba}, {}]
  - given: [{n: 1}, {n: 4, s: ab}, {n: 4, s: ba}]
    parameters: {least: 1, prefix: b}
---
flow: select_undeclared
source: {kafka: in}
steps:
  - select: {whole: a, member: o.k, element: "l[1]", absent: optional(gone)}
sink: {kafka: out}
tests:
  - given:
      - '{"a":1.50,"o":{"k":{"z":1,"a":2}},"l":[1,"two"]}'
      - '{"a":null,"o":{"k":null},"l":[1,null],"gone":[]}'
      - '{"a":1,"o":{},"l":[1,2]}'
      - '{"a":1,"o":{"k":1},"l":[1]}'
      - '{"a":1,"o":null,"l":[1,2]}'
---
flow: select_list
source: {kafka: {topic: in, fields: {id: long}}}
steps: [{select: [note, id]}]
sink: {kafka: out}
tests:
  - given: [{id: 1, note: [a], other: 2}, {id: 2}]
---
flow: select_undeclared_arithmetic
source: {kafka: in}
steps: [{select: {plus: cast(a + 1 as string), times: cast(a * 1.5 as string), half: cast(a / 2 as string)}}]
sink: {kafka: out}
tests:
  - given: [{a: 3}, '{"a":0.10}', {a: "4"}, {a: x}, {a: null}, {a: 9223372036854775807}]
---
flow: select_undeclared_functions
source: {kafka: in}
steps: [{select: {up: upper(s), joined: s || '!', fallback: "cast(coalesce(optional(t), 'none') as string)"}}]
sink: {kafka: out}
tests:
  - given: [{s: tea}, {s: 1.50, t: 2}, {s: true, t: x}, {s: null}, {s: {a: 1}}]
---
flow: select_casts
source: {kafka: in}
steps:
  - select:
      l: cast(optional(l) as long)
      m: cast(optional(m) as decimal(6,2))
      s: cast(optional(s) as string)
      t: cast(optional(t) as timestamp)
      d: cast(optional(d) as date)
      b: cast(optional(b) as boolean)
sink: {kafka: out}
tests:
  - given:
      - '{"l":"7","m":"1.005","s":1.50,"t":"2026-03-01 12:00:00","d":"2026-03-01T23:00:00Z","b":"true"}'
      - '{"l":7.9,"m":2.675,"s":{"b":1,"a":[null]},"b":0}'
      - '{"t":1772366400}'
      - '{"l":true}'
      - '{"l":"7.9"}'
      - '{"m":10000}'
      - '{"l":[1]}'
---
flow: select_typed_arithmetic
source: {kafka: {topic: in, fields: {l: long, i: int, d: double, m: "decimal(10,2)"}}}
steps:
  - select: {li: l + i, ii: i * i, div: l / i, rest: l % i, ld: l * d, mm: m * m, mi: m / i, md: m + d, neg: -m}
sink: {kafka: out}
tests:
  - given:
      - {l: 7, i: 2, d: 0.1, m: 10.20}
      - {l: -7, i: 3, d: 1e21, m: 0.10}
      - {l: 1, i: 0, d: 1, m: 1}
      - {l: 1, i: 65536, d: 1, m: 1}
      - {l: 9223372036854775807, i: 1, d: 1, m: 1}
---
flow: select_constants_and_case
parameters: {rate: 1.5, label: x, flag: true}
source: {kafka: {topic: in, fields: {n: "long?"}}}
steps:
  - select:
      size: case when n > 5 then 'big' when n > 0 then 'small' end
      mixed: case when n > 5 then 1 else 0.5 end
      one: 1
      exact: 1.50
      rate: ":rate"
      label: ":label"
      flag: ":flag"
  - select: {size: size, twice: mixed * 2, one: one, exact: exact, rate: rate, label: label, flag: flag}
sink: {kafka: out}
tests:
  - given: [{n: 9}, {n: 1}, {}]
---
flow: select_collections
source: {kafka: {topic: in, fields: {s: string}}}
steps:
  - select: {parts: "split(s, ',')", n: size(tags), tags: tags}
  - select: {parts: parts, first: "parts[0]", n: n, tags: tags}
sink: {kafka: out}
tests:
  - given: [{s: "a,b", tags: [1, x]}, {s: "", tags: []}, {s: a, tags: 1}]
---
flow: each_replaces
source: {kafka: in}
steps: [{each: "$.items[*]"}]
sink: {kafka: out}
tests:
  - given:
      - '{"id":1,"items":[{"sku":"a","price":1.50},{"sku":"b","id":9}]}'
      - '{"id":2,"items":[]}'
      - '{"id":3,"items":[1,"x",null,[2]]}'
      - '{"id":4,"items":null}'
      - '{"id":5,"items":{"sku":"c"}}'
      - '{"id":6}'
---
flow: each_keeps
source: {kafka: {topic: in, fields: {id: long}}}
steps: [{each: {item: "$.items[*]"}}]
sink: {kafka: out}
tests:
  - given:
      - '{"id":1,"z":true,"items":[{"sku":"a","price":1.50},{"sku":"b","id":9}]}'
      - '{"id":2,"items":[]}'
      - '{"id":3,"items":[1,"x",null,[2]]}'
      - '{"id":4,"items":null}'
      - '{"id":5,"items":{"sku":"c"}}'
      - '{"id":6}'
      - '{"id":7,"item":"taken","items":[1]}'
---
flow: each_of_the_record
source: {kafka: in}
steps: [{each: "$[*]"}, {where: n > 1}]
sink: {kafka: out}
tests:
  - given: ['[{"n":1},{"n":2,"x":"y"},{"m":3}]', '[]', '{"n":4}']
---
flow: each_of_a_member
source: {kafka: in}
steps: [{each: "$.data.rows[*]"}, {select: {n: cast(n as long), from: origin()}}]
sink: {kafka: out}
tests:
  - given: [{data: {rows: [{n: 1}, {n: x}, {n: 3}]}}, {data: {}}, {data: 1}]
---
flow: each_twice
source: {kafka: in}
steps:
  - each: {order: "$.orders[*]"}
  - each: {line: "$.order.lines[*]"}
  - select: {shop: shop, id: order.id, sku: line.sku}
sink: {kafka: out}
tests:
  - given: [{shop: n, orders: [{id: 1, lines: [{sku: a}, {sku: b}]}, {id: 2, lines: []}, {id: 3}]}]
---
flow: each_after_select
source: {kafka: {topic: in, fields: {id: long, s: string}}}
steps:
  - select: {id: id, parts: "split(s, ',')"}
  - each: {part: "$.parts[*]"}
sink: {kafka: out}
tests:
  - given: [{id: 1, s: "a,b"}, {id: 2, s: ""}]
---
flow: http_items
source: {http: {url: "http://127.0.0.1/items", items: "$.items[*]"}}
steps: [{select: {sku: sku, at: tick(), from: origin()}}]
sink: {kafka: out}
tests:
  - given: [{sku: a}, {n: 1}, {sku: 2}]
---
flow: several_sources
sources:
  north: {kafka: {topic: north, fields: {id: long, note: "string?"}}}
  south: {files: {path: /south, fields: {cents: "long?", id: long}}}
steps: [{where: id > 0}]
sink: {kafka: out}
tests:
  - given:
      north: [{id: 1, note: a, x: 1}, {id: 2, cents: "250"}, {note: b}]
      south: [{id: 3}, {id: 4, note: 5, cents: 100, y: [1]}, {id: 5, cents: x}]
---
flow: text_sources
sources:
  log: {tail: {path: /app.log, match: '(?P<n>\d+) (?P<text>.*)'}}
  topic: {kafka: {topic: in, format: text}}
sink: {kafka: out}
tests:
  - given: {log: [5 abc, nothing], topic: ['{"a":1}', plain]}
---
flow: every_sink_gets_all
source: {kafka: {topic: in, fields: {id: long}}}
steps: [{select: {id: id, from: origin()}}]
sinks: {a: {kafka: a}, b: {delta: b}}
tests:
  - given: [{id: 1}, {id: x}, {id: 2}]
---
flow: route_first
source: {kafka: in}
steps: [{route: {cheap: price < 10, middle: price < 100, rest: otherwise}}]
sinks: {cheap: {kafka: a}, middle: {kafka: b}, rest: {kafka: c}}
tests:
  - given: [{price: 1, x: 1}, {price: 10}, {price: 100.5}, {price: null}, {price: x}, {}]
---
flow: route_all
source: {kafka: {topic: in, fields: {n: "long?"}}}
steps: [{route: {all: {even: n % 2 = 0, big: n > 5, rest: otherwise}}}]
sinks: {even: {kafka: a}, big: {kafka: b}, rest: {kafka: c}}
tests:
  - given: [{n: 2}, {n: 8}, {n: 7}, {n: 1}, {}]
---
flow: route_all_drops
source: {kafka: {topic: in, fields: {n: long}}}
steps: [{route: {all: {even: n % 2 = 0, big: 10 / n < 2}}}]
sinks: {even: {kafka: a}, big: {kafka: b}}
tests:
  - given: [{n: 2}, {n: 8}, {n: 1}, {n: 0}]
---
flow: spread_evenly
source: {kafka: in}
steps: [{spread: evenly}]
sinks: {a: {kafka: a}, b: {kafka: b}}
tests:
  - given: [{n: 1}, {n: 2}, {n: 3}, {n: 4}, {n: 5}]
---
flow: spread_by_columns
source: {kafka: {topic: in, fields: {s: "string?", m: "decimal(6,2)"}}}
steps: [{spread: [s, m]}]
sinks: {a: {kafka: a}, b: {kafka: b}, c: {kafka: c}}
tests:
  - given: [{s: a, m: 1}, {s: b, m: 1}, {s: c, m: 1}, {s: a, m: 2.5}, {m: 1}, {s: a, m: 1.0, x: 1}, {s: é, m: 7}]
---
flow: sample_undeclared
source: {kafka: in}
steps: [{sample: 50%}]
sink: {kafka: out}
tests:
  - given: [{n: 1}, {n: 2}, {n: 3}, {n: 4}, {n: 5}, {n: 6}, {n: 7}, {n: 8}, {s: a}, {s: b}, {s: [c]}, {n: 1}]
---
flow: sample_typed
source: {kafka: {topic: in, fields: {n: long}}}
steps: [{select: {n: n, s: "'x' || cast(n as string)"}}, {sample: 40%}, {name: slowly, limit: {rows: 1000}}]
sink: {kafka: out}
tests:
  - given: [{n: 1}, {n: 2}, {n: 3}, {n: 4}, {n: 5}, {n: 6}, {n: 7}, {n: 8}, {n: 9}, {n: 10}, {n: 11}, {n: 12}]
---
flow: enrich_required
source: {kafka: {topic: in, fields: {sku: "string?"}}}
steps:
  - name: products
    enrich: {by: sku, file: testdata/products.csv, key: article, add: {name: string, price: "decimal(10,2)?"}}
sink: {kafka: out}
tests:
  - given: [{sku: "007", x: [1]}, {sku: b}, {sku: "7"}, {}]
---
flow: enrich_optional
source: {kafka: {topic: in, fields: {id: long}}}
steps:
  - name: types
    enrich: {by: id, file: testdata/golden/input/types.csv, add: {s: "string?", m: "decimal(10,2)?", d: "date?"}}
  - select: {id: id, s: s, m: m * 2, d: d, from: origin()}
sink: {kafka: out}
tests:
  - given: [{id: 1}, {id: 3}, {id: 99}]
---
flow: script
source: {kafka: {topic: in, fields: {id: long}}}
steps:
  - name: echo
    script: {command: [cat], fields: {id: string, price: "decimal(6,2)?"}}
sink: {kafka: out}
tests:
  - given: [{id: 1, price: 1.5, other: x}, {id: 2, price: soon}, {id: 3}]
---
flow: dedupe_text
source: {kafka: {topic: in, fields: {id: "string?", at: timestamp}, time: at, out_of_order: 1s}}
steps: [{name: once, dedupe: {by: id, within: 1m}}]
sink: {kafka: out}
tests:
  - name: one at a time
    given:
      - {id: a, at: "2025-03-01T12:00:00Z", n: 1}
      - {id: a, at: "2025-03-01T12:00:30Z", n: 2}
      - {id: A, at: "2025-03-01T12:00:31Z", n: 3}
      - {at: "2025-03-01T12:00:32Z", n: 4}
      - {at: "2025-03-01T12:00:33Z", n: 5}
      - {id: "", at: "2025-03-01T12:00:34Z", n: 6}
      - {id: "null", at: "2025-03-01T12:00:35Z", n: 7}
      - {id: b, at: "2025-03-01T12:05:00Z", n: 8}
      - {id: a, at: "2025-03-01T12:05:01Z", n: 9}
      - {id: c, at: "2025-03-01T12:00:00Z", n: 10}
---
flow: dedupe_several_columns
source: {kafka: {topic: in, fields: {a: string, b: string, d: double, at: timestamp}, time: at}}
steps:
  - {name: once, dedupe: {by: [a, b, d], within: 1h}}
  - select: {a: a, b: b, d: cast(d as string), at: at}
sink: {kafka: out}
tests:
  - given:
      - {a: x, b: yz, d: 0, at: "2025-03-01T12:00:00Z"}
      - {a: xy, b: z, d: 0, at: "2025-03-01T12:00:01Z"}
      - '{"a":"x","b":"yz","d":-0.0,"at":"2025-03-01T12:00:02Z"}'
      - {a: x, b: yz, d: NaN, at: "2025-03-01T12:00:03Z"}
      - {a: x, b: yz, d: NaN, at: "2025-03-01T12:00:04Z"}
---
flow: dedupe_undeclared
source: {kafka: {topic: in, fields: {at: timestamp}, time: at}}
steps: [{name: once, dedupe: {by: id, within: 1h}}]
sink: {kafka: out}
tests:
  - given:
      - '{"id":7,"at":"2025-03-01T12:00:00Z"}'
      - '{"id":7.00,"at":"2025-03-01T12:00:01Z"}'
      - '{"id":"7","at":"2025-03-01T12:00:02Z"}'
      - '{"id":{"a":1,"b":2},"at":"2025-03-01T12:00:03Z"}'
      - '{"id":{"b":2,"a":1},"at":"2025-03-01T12:00:04Z"}'
      - '{"id":null,"at":"2025-03-01T12:00:05Z"}'
      - '{"at":"2025-03-01T12:00:06Z"}'
