# Orders go to Parquet files on S3, in a folder for each day. _SUCCESS appears an hour after the day has ended.
flow: daily-parquet
parameters: {target: "s3://exports/orders", roll: 15m}
source:
  kafka:
    topic: orders
    start: earliest
    fields: {id: long, at: timestamp, shop: string, amount: "decimal(10,2)"}
    time: at
steps:
  - select: {id: id, at: at, shop: shop, amount: amount}
sink:
  files:
    path: "${target}"
    format: parquet
    folder: day=%Y-%m-%d
    time_zone: Europe/Berlin
    roll_interval: "${roll}"
    success_file: _SUCCESS
    success_delay: 1h
tests:
  - given: [{id: 1, at: "2026-03-01T12:00:00Z", shop: north, amount: 2.50, note: not exported}]
    expect: [{id: 1, at: "2026-03-01T12:00:00Z", shop: north, amount: 2.50}]
