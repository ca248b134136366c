flow: tumbling_long
source:
  kafka:
    topic: in
    time: at
    fields: {at: timestamp, k: "string?", l: "long?", i: "int?", d: "double?", m: "decimal(10,2)?", s: "string?",
      t: "timestamp?"}
steps:
  - name: totals
    window:
      every: 1m
      by: k
      select: {rows: count(), count: count(l), sum: sum(l), avg: avg(l), min: min(l), max: max(l)}
sink: {kafka: out}
tests: [{given: sales.jsonl}]
---
flow: sliding_long
source:
  kafka:
    topic: in
    time: at
    fields: {at: timestamp, k: "string?", l: "long?", i: "int?", d: "double?", m: "decimal(10,2)?", s: "string?",
      t: "timestamp?"}
steps:
  - name: totals
    window:
      every: 1m
      over: 2m
      by: k
      select: {rows: count(), count: count(l), sum: sum(l), avg: avg(l), min: min(l), max: max(l)}
sink: {kafka: out}
tests: [{given: sales.jsonl}]
---
flow: tumbling_int
source:
  kafka:
    topic: in
    time: at
    fields: {at: timestamp, k: "string?", l: "long?", i: "int?", d: "double?", m: "decimal(10,2)?", s: "string?",
      t: "timestamp?"}
steps:
  - name: totals
    window:
      every: 1m
      by: k
      select: {rows: count(), count: count(i), sum: sum(i), avg: avg(i), min: min(i), max: max(i)}
sink: {kafka: out}
tests: [{given: sales.jsonl}]
---
flow: sliding_int
source:
  kafka:
    topic: in
    time: at
    fields: {at: timestamp, k: "string?", l: "long?", i: "int?", d: "double?", m: "decimal(10,2)?", s: "string?",
      t: "timestamp?"}
steps:
  - name: totals
    window:
      every: 1m
      over: 2m
      by: k
      select: {rows: count(), count: count(i), sum: sum(i), avg: avg(i), min: min(i), max: max(i)}
sink: {kafka: out}
tests: [{given: sales.jsonl}]
---
flow: tumbling_double
source:
  kafka:
    topic: in
    time: at
    fields: {at: timestamp, k: "string?", l: "long?", i: "int?", d: "double?", m: "decimal(10,2)?", s: "string?",
      t: "timestamp?"}
steps:
  - name: totals
    window:
      every: 1m
      by: k
      select: {rows: count(), count: count(d), sum: sum(d), avg: avg(d), min: min(d), max: max(d)}
sink: {kafka: out}
tests: [{given: sales.jsonl}]
---
flow: sliding_double
source:
  kafka:
    topic: in
    time: at
    fields: {at: timestamp, k: "string?", l: "long?", i: "int?", d: "double?", m: "decimal(10,2)?", s: "string?",
      t: "timestamp?"}
steps:
  - name: totals
    window:
      every: 1m
      over: 2m
      by: k
      select: {rows: count(), count: count(d), sum: sum(d), avg: avg(d), min: min(d), max: max(d)}
sink: {kafka: out}
tests: [{given: sales.jsonl}]
---
flow: tumbling_decimal
source:
  kafka:
    topic: in
    time: at
    fields: {at: timestamp, k: "string?", l: "long?", i: "int?", d: "double?", m: "decimal(10,2)?", s: "string?",
      t: "timestamp?"}
steps:
  - name: totals
    window:
      every: 1m
      by: k
      select: {rows: count(), count: count(m), sum: sum(m), avg: avg(m), min: min(m), max: max(m)}
sink: {kafka: out}
tests: [{given: sales.jsonl}]
---
flow: sliding_decimal
source:
  kafka:
    topic: in
    time: at
    fields: {at: timestamp, k: "string?", l: "long?", i: "int?", d: "double?", m: "decimal(10,2)?", s: "string?",
      t: "timestamp?"}
steps:
  - name: totals
    window:
      every: 1m
      over: 2m
      by: k
      select: {rows: count(), count: count(m), sum: sum(m), avg: avg(m), min: min(m), max: max(m)}
sink: {kafka: out}
tests: [{given: sales.jsonl}]
---
flow: tumbling_text_and_time
source:
  kafka:
    topic: in
    time: at
    fields: {at: timestamp, k: "string?", l: "long?", i: "int?", d: "double?", m: "decimal(10,2)?", s: "string?",
      t: "timestamp?"}
steps:
  - name: totals
    window:
      every: 1m
      by: k
      select: {texts: count(s), first: min(s), last: max(s), times: count(t), oldest: min(t), newest: max(t)}
sink: {kafka: out}
tests: [{given: sales.jsonl}]
---
flow: sliding_text_and_time
source:
  kafka:
    topic: in
    time: at
    fields: {at: timestamp, k: "string?", l: "long?", i: "int?", d: "double?", m: "decimal(10,2)?", s: "string?",
      t: "timestamp?"}
steps:
  - name: totals
    window:
      every: 1m
      over: 2m
      by: k
      select: {texts: count(s), first: min(s), last: max(s), times: count(t), oldest: min(t), newest: max(t)}
sink: {kafka: out}
tests: [{given: sales.jsonl}]
---
flow: window_without_key
source:
  kafka:
    topic: in
    time: at
    fields: {at: timestamp, k: "string?", l: "long?", i: "int?", d: "double?", m: "decimal(10,2)?", s: "string?",
      t: "timestamp?"}
steps:
  - name: totals
    window:
      every: 1m
      select: {rows: count(*), product: sum(l * 2), cast: "max(cast(m as double))"}
sink: {kafka: out}
tests: [{given: sales.jsonl}]
---
flow: window_typed_keys
source:
  kafka:
    topic: in
    time: at
    fields: {at: timestamp, k: "string?", l: "long?", i: "int?", d: "double?", m: "decimal(10,2)?", s: "string?",
      t: "timestamp?"}
steps:
  - name: totals
    window:
      every: 1h
      by: [i, d, m, t]
      select: {rows: count()}
sink: {kafka: out}
tests: [{given: sales.jsonl}]
---
flow: window_uneven_slide
source:
  kafka:
    topic: in
    time: at
    fields: {at: timestamp, k: "string?", l: "long?", i: "int?", d: "double?", m: "decimal(10,2)?", s: "string?",
      t: "timestamp?"}
steps:
  - name: totals
    window:
      every: 40s
      over: 1m
      select: {rows: count()}
sink: {kafka: out}
tests: [{given: sales.jsonl}]
---
flow: window_then_steps
source:
  kafka:
    topic: in
    time: at
    fields: {at: timestamp, k: "string?", l: "long?", i: "int?", d: "double?", m: "decimal(10,2)?", s: "string?",
      t: "timestamp?"}
steps:
  - name: totals
    window:
      every: 1m
      by: k
      select: {rows: count(), total: sum(m), mean: avg(m)}
  - where: rows > 1
  - select: {k: k, start: start, each: total / rows, twice: mean * 2, from: origin()}
sink: {kafka: out}
tests: [{given: sales.jsonl}]
---
flow: window_of_windows
source:
  kafka:
    topic: in
    time: at
    fields: {at: timestamp, k: "string?", l: "long?", i: "int?", d: "double?", m: "decimal(10,2)?", s: "string?",
      t: "timestamp?"}
steps:
  - name: totals
    window:
      every: 1m
      by: k
      select: {rows: count(), total: sum(m)}
  - name: hours
    window: {every: 1h, select: {groups: count(), rows: sum(rows), total: sum(total)}}
sink: {kafka: out}
tests: [{given: sales.jsonl}]
---
flow: window_beyond_long
source: {kafka: {topic: in, fields: {at: timestamp, k: string, l: long}, time: at}}
steps: [{name: totals, window: {every: 1m, by: k, select: {sum: "sum(cast(l as decimal(38,0)))", avg: avg(l)}}}]
sink: {kafka: out}
tests:
  - given:
      - {at: "2025-03-01T12:00:00Z", k: big, l: 9223372036854775807}
      - {at: "2025-03-01T12:00:01Z", k: big, l: 1}
      - {at: "2025-03-01T12:00:02Z", k: small, l: 1}
---
flow: window_nan
source: {kafka: {topic: in, fields: {at: timestamp, d: double}, time: at}}
steps:
  - {name: totals, window: {every: 1m, select: {sum: sum(d), min: min(d), max: max(d)}}}
  - select: {sum: cast(sum as string), min: cast(min as string), max: cast(max as string)}
sink: {kafka: out}
tests:
  - given: [{at: "2025-03-01T12:00:00Z", d: 1}, {at: "2025-03-01T12:00:01Z", d: NaN}, {at: "2025-03-01T12:00:02Z", d: 2}]
---
flow: window_bad_rows
source: {kafka: {topic: in, fields: {at: "timestamp?"}, time: at, out_of_order: 1s}}
steps: [{name: totals, window: {every: 1m, select: {rows: count(), sum: sum(cast(n as long))}}}]
sink: {kafka: out}
tests:
  - name: one at a time
    given:
      - {at: "2025-03-01T12:00:00Z", n: 1}
      - {at: "2025-03-01T12:09:00Z", n: x}
      - {n: 2}
      - {at: "2025-03-01T12:00:01Z"}
      - {at: "2025-03-01T12:00:02Z", n: "4"}
---
flow: late_tumbling
source: {kafka: {topic: in, fields: {at: timestamp, n: long}, time: at, out_of_order: 10s}}
steps: [{name: totals, window: {every: 1m, select: {sum: sum(n)}}}]
sink: {kafka: out}
tests:
  - name: one at a time
    given:
      - {at: "2025-03-01T12:00:10Z", n: 1}
      - {at: "2025-03-01T12:01:05Z", n: 2}
      - {at: "2025-03-01T12:00:20Z", n: 4}
      - {at: "2025-03-01T12:01:15Z", n: 8}
      - {at: "2025-03-01T12:00:30Z", n: 16, note: one window has closed}
      - {at: "2025-03-01T12:02:15Z", n: 32}
      - {at: "2025-03-01T12:00:40Z", n: 64, note: all have closed}
---
flow: late_sliding
source: {kafka: {topic: in, fields: {at: timestamp, n: long}, time: at, out_of_order: 10s}}
steps: [{name: totals, window: {every: 1m, over: 2m, select: {sum: sum(n)}}}]
sink: {kafka: out}
tests:
  - name: one at a time
    given:
      - {at: "2025-03-01T12:00:10Z", n: 1}
      - {at: "2025-03-01T12:01:05Z", n: 2}
      - {at: "2025-03-01T12:00:20Z", n: 4}
      - {at: "2025-03-01T12:01:15Z", n: 8}
      - {at: "2025-03-01T12:00:30Z", n: 16, note: one window has closed}
      - {at: "2025-03-01T12:02:15Z", n: 32}
      - {at: "2025-03-01T12:00:40Z", n: 64, note: all have closed}
