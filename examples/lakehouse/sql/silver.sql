-- Each order once. What cannot be right is kept apart.
CREATE TEMPORARY VIEW first_copies AS
SELECT * FROM bronze.orders QUALIFY row_number() OVER (PARTITION BY id ORDER BY sold_at) = 1;

CREATE MATERIALIZED VIEW silver.orders AS
SELECT * FROM first_copies WHERE price > 0 AND quantity > 0;

CREATE MATERIALIZED VIEW silver.orders_quarantine AS
SELECT * FROM first_copies WHERE NOT (price > 0 AND quantity > 0);
