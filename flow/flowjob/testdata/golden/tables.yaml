flow: delta_undeclared
parameters: {dir: /data}
source:
  delta:
    table: types
    until_end: true
sinks:
  json: {files: "${dir}/delta_undeclared/json"}
errors: {files: "${dir}/delta_undeclared/errors"}
---
flow: delta_declared
parameters: {dir: /data}
source:
  delta:
    table: types
    until_end: true
    fields: {id: int, l: "long?", f: "float?", x: "double?", m: "decimal(10,2)?", s: "string?", b: "boolean?",
      d: "date?", t: "timestamp?", z: "timestamp_ntz?", y: "binary?"}
steps:
  - select: [id, l, f, x, m, s, b, d, t, z, y]
sinks:
  json: {files: "${dir}/delta_declared/json"}
  table: {delta: delta_declared}
errors: {files: "${dir}/delta_declared/errors"}
---
flow: delta_other_types
parameters: {dir: /data}
source:
  delta:
    table: types
    until_end: true
    fields: {id: "decimal(5,1)", l: "string?", f: "double?", m: "double?", b: "string?", d: "string?", t: "string?",
      y: "string?"}
steps:
  - select: [id, l, f, m, b, d, t, y]
sinks:
  json: {files: "${dir}/delta_other_types/json"}
  table: {delta: delta_other_types}
errors: {files: "${dir}/delta_other_types/errors"}
---
flow: delta_partly_declared
parameters: {dir: /data}
source:
  delta:
    table: types
    until_end: true
    fields: {id: long, s: long}
sinks:
  json: {files: "${dir}/delta_partly_declared/json"}
errors: {files: "${dir}/delta_partly_declared/errors"}
---
flow: parquet_undeclared
parameters: {dir: /data}
source:
  files:
    path: "${dir}/lake/types/*.parquet"
    format: parquet
sinks:
  json: {files: "${dir}/parquet_undeclared/json"}
errors: {files: "${dir}/parquet_undeclared/errors"}
---
flow: parquet_declared
parameters: {dir: /data}
source:
  files:
    path: "${dir}/lake/types/*.parquet"
    format: parquet
    fields: {id: int, l: "long?", f: "float?", x: "double?", m: "decimal(10,2)?", s: "string?", b: "boolean?",
      d: "date?", t: "timestamp?", z: "timestamp_ntz?", y: "binary?"}
steps:
  - select: [id, l, f, x, m, s, b, d, t, z, y]
sinks:
  json: {files: "${dir}/parquet_declared/json"}
  table: {delta: parquet_declared}
errors: {files: "${dir}/parquet_declared/errors"}
---
flow: parquet_other_types
parameters: {dir: /data}
source:
  files:
    path: "${dir}/lake/types/*.parquet"
    format: parquet
    fields: {id: "decimal(5,1)", l: "string?", f: "double?", m: "double?", b: "string?", d: "string?", t: "string?",
      y: "string?"}
steps:
  - select: [id, l, f, m, b, d, t, y]
sinks:
  json: {files: "${dir}/parquet_other_types/json"}
  table: {delta: parquet_other_types}
errors: {files: "${dir}/parquet_other_types/errors"}
---
flow: parquet_partly_declared
parameters: {dir: /data}
source:
  files:
    path: "${dir}/lake/types/*.parquet"
    format: parquet
    fields: {id: long, s: long}
sinks:
  json: {files: "${dir}/parquet_partly_declared/json"}
errors: {files: "${dir}/parquet_partly_declared/errors"}
---
flow: csv_declared
parameters: {dir: /data}
source:
  files:
    path: "${dir}/lake/types.csv"
    format: csv
    fields: {id: int, l: "long?", f: "double?", x: "double?", m: "decimal(10,2)?", s: "string?", b: "boolean?",
      d: "date?", t: "timestamp?"}
steps:
  - select: [id, l, f, x, m, s, b, d, t]
sinks:
  json: {files: "${dir}/csv_declared/json"}
  table: {delta: csv_declared}
errors: {files: "${dir}/csv_declared/errors"}
---
flow: csv_other_types
parameters: {dir: /data}
source:
  files:
    path: "${dir}/lake/types.csv"
    format: csv
    fields: {id: "decimal(5,1)", l: "string?", f: "double?", m: "double?", b: "string?", d: "string?", t: "string?",
      y: "string?"}
steps:
  - select: [id, l, f, m, b, d, t, y]
sinks:
  json: {files: "${dir}/csv_other_types/json"}
  table: {delta: csv_other_types}
errors: {files: "${dir}/csv_other_types/errors"}
---
flow: csv_partly_declared
parameters: {dir: /data}
source:
  files:
    path: "${dir}/lake/types.csv"
    format: csv
    fields: {id: long, s: long}
sinks:
  json: {files: "${dir}/csv_partly_declared/json"}
errors: {files: "${dir}/csv_partly_declared/errors"}
---
flow: delta_nested
parameters: {dir: /data}
source:
  delta:
    table: types
    until_end: true
    fields: {id: long, point: "variant?"}
steps:
  - where: id < 3
  - each: {element: "$.list[*]"}
  - select:
      id: id
      element: cast(element as long)
      m: cast(point.m as decimal(6,2))
      day: cast(point.day as date)
      tag: cast(point.tags[0] as string)
      wide: cast(wide as string)
      t: cast(t as string)
      y: cast(y as string)
sinks:
  json: {files: "${dir}/delta_nested/json"}
  table: {delta: delta_nested}
errors: {files: "${dir}/delta_nested/errors"}
---
flow: window_columns
parameters: {dir: /data}
source:
  delta:
    table: types
    until_end: true
    time: t
    out_of_order: 876000h
    fields: {t: timestamp, id: int, l: long, f: float, x: double, m: "decimal(10,2)", s: string, d: date}
steps:
  - name: totals
    window:
      every: 1h
      by: s
      select: {n: count(), si: sum(id), sl: sum(l), sf: sum(f), sx: sum(x), sm: sum(m), ai: avg(id), al: avg(l),
        ax: avg(x), am: avg(m), mi: min(id), mf: min(f), mm: max(m), ms: min(s), md: min(d), mt: max(t)}
sinks:
  json: {files: "${dir}/window_columns/json"}
  table: {delta: window_columns}
errors: {files: "${dir}/window_columns/errors"}
