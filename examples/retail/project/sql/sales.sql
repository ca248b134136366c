CREATE TABLE checkouts (
  household_id BIGINT, store_id BIGINT, basket_id BIGINT, product_id BIGINT, department STRING, category STRING,
  quantity BIGINT, amount DECIMAL(12,2), discount DECIMAL(12,2), `at` TIMESTAMP,
  topic STRING METADATA, `partition` INT METADATA, `offset` BIGINT METADATA
) WITH ('connector' = 'kafka', 'topic' = 'checkout_events');

-- Every line of every receipt, with its place in Kafka.
CREATE STREAMING TABLE bronze.checkout_events AS SELECT * FROM STREAM checkouts;

-- Some products are not in the shop's catalog, and so have no department or category.
CREATE MATERIALIZED VIEW silver.sales AS
SELECT household_id, basket_id, product_id, quantity, amount, CAST(`at` AS DATE) AS day,
  coalesce(nullif(lower(department), ''), 'unknown') AS department,
  coalesce(nullif(lower(category), ''), 'unknown') AS category
FROM bronze.checkout_events;

CREATE MATERIALIZED VIEW gold.daily_revenue AS
SELECT day, category, sum(quantity) AS quantity, sum(amount) AS revenue
FROM silver.sales
GROUP BY day, category;

CREATE MATERIALIZED VIEW gold.departments AS
SELECT department, count(DISTINCT household_id) AS households, count(*) AS lines, sum(amount) AS revenue
FROM silver.sales
GROUP BY department;
