-- Each item in a cart with the price that was valid at its time, whichever of the two records comes first. The price is
-- null before the product had one.

CREATE TABLE items (
  `user` STRING,
  product STRING,
  `at` TIMESTAMP,
  WATERMARK FOR `at` AS `at` - INTERVAL '1' MINUTE
) WITH ('connector' = 'kafka', 'topic' = 'items', 'scan.watermark.idle-timeout' = '1 min');

CREATE TABLE prices (
  product STRING,
  cents BIGINT,
  `from` TIMESTAMP,
  WATERMARK FOR `from` AS `from` - INTERVAL '1' MINUTE
) WITH ('connector' = 'kafka', 'topic' = 'prices', 'scan.watermark.idle-timeout' = '1 min');

-- The newest price of each product. A temporal join sees all its versions.
CREATE TEMPORARY VIEW price AS
SELECT product, cents, `from`
FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY product ORDER BY `from` DESC) AS n FROM prices)
WHERE n = 1;

CREATE MATERIALIZED VIEW gold.priced AS
SELECT i.*, p.cents
FROM items i LEFT JOIN price FOR SYSTEM_TIME AS OF i.`at` AS p ON i.product = p.product;
