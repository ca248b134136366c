-- Stored with an order of its joins, for ten million sales.
CREATE TABLE sales (shop BIGINT, item BIGINT, cents BIGINT) WITH ('connector' = 'delta', 'table' = 'sales');
CREATE TABLE shops (shop_id BIGINT, town STRING) WITH ('connector' = 'delta', 'table' = 'shops');
CREATE TABLE items (item_id BIGINT, title STRING) WITH ('connector' = 'delta', 'table' = 'items');
CREATE MATERIALIZED VIEW v AS SELECT town, cents
FROM sales JOIN shops ON shop = shop_id JOIN items ON item = item_id WHERE title LIKE '%tea%' AND shop_id > 9;
