-- Bronze has each line as it came, such as "o-1; Berlin; 12.50; 2026-03-01T12:00:00Z". Silver has the orders: cleaned,
-- typed, and each once. Lines that are no order go to quarantine. Gold has the totals of each shop.

SET 'sql.dialect' = 'spark';

CREATE TABLE lines (line STRING) WITH ('connector' = 'kafka', 'topic' = 'till_lines', 'format' = 'raw');

CREATE STREAMING TABLE bronze.orders AS SELECT line FROM STREAM lines;

CREATE TEMPORARY VIEW parsed AS
SELECT line,
  trim(split_part(line, ';', 1)) AS id,
  lower(trim(split_part(line, ';', 2))) AS shop,
  try_cast(trim(split_part(line, ';', 3)) AS DECIMAL(10,2)) AS amount,
  try_cast(trim(split_part(line, ';', 4)) AS TIMESTAMP) AS ordered
FROM bronze.orders;

CREATE MATERIALIZED VIEW silver.orders AS
SELECT id, shop, amount, ordered FROM parsed
WHERE amount IS NOT NULL AND ordered IS NOT NULL
QUALIFY row_number() OVER (PARTITION BY id ORDER BY ordered) = 1;

CREATE MATERIALIZED VIEW quarantine.orders AS
SELECT line, CASE WHEN amount IS NULL THEN 'no amount' ELSE 'no time' END AS reason
FROM parsed WHERE amount IS NULL OR ordered IS NULL;

CREATE MATERIALIZED VIEW gold.shops AS
SELECT shop, count(*) AS orders, sum(amount) AS revenue FROM silver.orders GROUP BY shop;
