flow: postgres_mirror
source: {postgres: {connection: shop, tables: [orders, customers]}}
sink: {delta: {table: "bronze.{table}"}}
---
flow: mysql_mirror
source: {mysql: {connection: shop, tables: [orders, customers]}}
sink: {delta: {table: "bronze.{table}"}}
---
flow: postgres_changes_with_steps
source: {postgres: {connection: shop, table: orders, fields: {id: long, note: "string?"}}}
steps: [{select: [id, note]}]
sink: {delta: {table: orders, key: id, newest_by: note}}
---
flow: mysql_changes
source: {mysql: {connection: shop, table: orders}}
sink: {kafka: orders}
---
flow: whole_files
source: {files: {path: /in, as: whole, watch: 10s, after: delete}}
steps: [{where: size > 0}]
sink: {files: {path: /out, as: whole}}
---
flow: failover_chain
source: {tail: /app.log}
sink: {kafka: out, failover: {http: {url: "https://api.example/a"}, failover: {files: /spare}}}
errors: {kafka: dead}
---
flow: failover_to_delta
source: {kafka: {topic: in, fields: {id: long}}}
steps: [{select: [id]}]
sink: {kafka: out, failover: {delta: spare, failover: {kafka: {topic: spare, connection: other}}}}
---
flow: all_steps_errors_fail
source: {kafka: {topic: in, fields: {id: long, at: timestamp}, time: at}}
steps:
  - where: id > 0
  - each: {item: "$.items[*]"}
  - {name: names, enrich: {by: id, url: "https://api.example/names", add: {name: string}}}
  - {name: once, dedupe: {by: id, within: 1h}}
  - {name: slowly, limit: {rows: 10}}
  - {name: score, script: {command: [cat], fields: {id: long}}}
  - sample: 50%
  - {name: totals, window: {every: 1m, by: id, select: {rows: count()}}}
  - select: {id: id, rows: rows, from: origin()}
  - route: {a: rows > 1, b: otherwise}
sinks: {a: {kafka: a}, b: {delta: b}}
errors: fail
---
flow: all_steps_errors_drop
source: {kafka: {topic: in, fields: {id: long, at: timestamp}, time: at}}
steps:
  - where: id > 0
  - each: {item: "$.items[*]"}
  - {name: names, enrich: {by: id, url: "https://api.example/names", add: {name: string}}}
  - {name: once, dedupe: {by: id, within: 1h}}
  - {name: slowly, limit: {rows: 10}}
  - {name: score, script: {command: [cat], fields: {id: long}}}
  - sample: 50%
  - {name: totals, window: {every: 1m, by: id, select: {rows: count()}}}
  - select: {id: id, rows: rows, from: origin()}
  - route: {a: rows > 1, b: otherwise}
sinks: {a: {kafka: a}, b: {delta: b}}
errors: drop
---
flow: all_steps_errors_queue
source: {kafka: {topic: in, fields: {id: long, at: timestamp}, time: at}}
steps:
  - where: id > 0
  - each: {item: "$.items[*]"}
  - {name: names, enrich: {by: id, url: "https://api.example/names", add: {name: string}}}
  - {name: once, dedupe: {by: id, within: 1h}}
  - {name: slowly, limit: {rows: 10}}
  - {name: score, script: {command: [cat], fields: {id: long}}}
  - sample: 50%
  - {name: totals, window: {every: 1m, by: id, select: {rows: count()}}}
  - select: {id: id, rows: rows, from: origin()}
  - route: {a: rows > 1, b: otherwise}
sinks: {a: {kafka: a}, b: {delta: b}}
errors: {kafka: dead}
---
flow: origin_full
origin: full
source: {kafka: {topic: in, fields: {id: long, at: timestamp}, time: at}}
steps:
  - where: id > 0
  - {name: totals, window: {every: 1m, by: id, select: {rows: count()}}}
sink: {delta: out}
errors: {delta: dead}
