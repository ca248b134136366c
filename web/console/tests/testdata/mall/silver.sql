CREATE MATERIALIZED VIEW silver.customers AS SELECT id, upper(country) AS country FROM bronze.customers;
CREATE MATERIALIZED VIEW silver.products AS SELECT id, lower(category) AS category FROM bronze.products;
CREATE MATERIALIZED VIEW silver.returns (CONSTRAINT explained EXPECT (reason <> '')) AS SELECT * FROM bronze.returns;

CREATE MATERIALIZED VIEW silver.orders (
  CONSTRAINT paid EXPECT (price > 0) ON VIOLATION DROP ROW,
  CONSTRAINT known EXPECT (customer IS NOT NULL)
) FRESHNESS = INTERVAL '20' SECOND AS
SELECT id, customer, product, cents / 100 AS price -- the tills count in cents
FROM bronze.orders;

CREATE MATERIALIZED VIEW silver.orders_with_customer_details AS
SELECT o.id, price, country FROM silver.orders o JOIN silver.customers c ON o.customer = c.id;
CREATE MATERIALIZED VIEW silver.order_lines AS
SELECT o.id, price, category FROM silver.orders o JOIN silver.products p ON o.product = p.id;
CREATE MATERIALIZED VIEW silver.returned_orders AS
SELECT o.id, price, reason FROM silver.orders o JOIN silver.returns r ON o.id = r.id;
