{{ config(schema='bronze', meta={'dialect': 'spark'}, sql_header="CREATE TABLE checkouts (
  household_id BIGINT, store_id BIGINT, basket_id BIGINT, product_id BIGINT, department STRING, category STRING,
  quantity BIGINT, amount DECIMAL(12,2), discount DECIMAL(12,2), `at` TIMESTAMP,
  topic STRING METADATA, `partition` INT METADATA, `offset` BIGINT METADATA
) WITH ('connector' = 'kafka', 'topic' = 'checkout_events')") }}
SELECT * FROM checkouts
