# Checks the day that ended, and then compares its prices and scores its payments with the newest model.
dag: nightly
schedule: {cron: "0 2 * * *", zone: UTC}
defaults: {retries: 2, retry_delay: 5s}
alerts: {failure: [ops]}
tasks:
  check: {expect: {table: silver.orders, rules: ["count(*) > 0", "count(*) = count(distinct id)", "min(price) > 0"]}}
  cheaper: {sql: cheaper.sql, after: check}
  score: {sql: score.sql, after: check}
