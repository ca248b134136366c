-- Reports each payment with which a card exceeds its plan's limit for the last minute. Limits come from a topic while
-- the job runs, each with the time from which it holds.
CREATE TABLE payments (
  card STRING,
  plan STRING,
  cents BIGINT,
  ts TIMESTAMP,
  WATERMARK FOR ts AS ts - INTERVAL '10' SECOND
) WITH ('connector' = 'kafka', 'topic' = 'payments', 'format' = 'json', 'scan.watermark.idle-timeout' = '1min');

CREATE TABLE limits (
  plan STRING,
  cents BIGINT,
  payments INT,
  since TIMESTAMP,
  WATERMARK FOR since AS since
) WITH ('connector' = 'kafka', 'topic' = 'limits', 'format' = 'json', 'scan.watermark.idle-timeout' = '5s');

CREATE TEMPORARY VIEW newest_limits AS
SELECT * FROM limits QUALIFY row_number() OVER (PARTITION BY plan ORDER BY since DESC) = 1;

CREATE TEMPORARY VIEW spent AS
SELECT card, plan, ts, sum(cents) OVER last_minute AS cents, count(*) OVER last_minute AS payments
FROM payments
WINDOW last_minute AS (PARTITION BY card ORDER BY ts RANGE INTERVAL '1' MINUTE PRECEDING);

CREATE MATERIALIZED VIEW gold.fraud AS
SELECT s.card, s.ts, s.cents, s.payments
FROM spent s JOIN newest_limits FOR SYSTEM_TIME AS OF s.ts AS l ON s.plan = l.plan
WHERE s.cents > l.cents OR s.payments > l.payments;
