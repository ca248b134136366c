# JSON of any shape lands in a bronze table. Each new field becomes a column while the flow runs.
flow: bronze
source:
  kafka:
    topic: events
    metadata: {_key: key_bytes, _headers: header_map, _arrived: arrival_time, _raw: value}
sink:
  delta: {table: bronze/events, new_fields: columns, max_columns: 200}
errors: {delta: {table: bronze/events_errors}}
tests:
  - given: [{page: /cart}, "not JSON"]
    expect: [{page: /cart, _key: null, _headers: null, _arrived: null, _raw: null}]
    refused: [want an object]
