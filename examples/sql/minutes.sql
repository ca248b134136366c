-- Revenue per category and minute, in two ways. gold.minutes gets a minute's row once, when the minute is over.
-- gold.minutes_so_far has it from the first sale on, and changes it.

CREATE TABLE sales (
  category STRING,
  cents BIGINT,
  `at` TIMESTAMP,
  WATERMARK FOR `at` AS `at` - INTERVAL '10' SECOND
) WITH ('connector' = 'kafka', 'topic' = 'sales', 'scan.watermark.idle-timeout' = '1 min');

CREATE TEMPORARY VIEW revenue AS
SELECT category, window_start AS minute, sum(cents) AS cents
FROM TABLE(TUMBLE(TABLE sales, DESCRIPTOR(`at`), INTERVAL '1' MINUTE))
GROUP BY window_start, window_end, category;

CREATE MATERIALIZED VIEW gold.minutes AS SELECT * FROM revenue;

CREATE MATERIALIZED VIEW gold.minutes_so_far WITH ('output.mode' = 'update') AS SELECT * FROM revenue;
