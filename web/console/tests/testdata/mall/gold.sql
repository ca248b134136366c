CREATE MATERIALIZED VIEW gold.revenue AS SELECT sum(price) AS revenue FROM silver.orders;
CREATE MATERIALIZED VIEW gold.received AS SELECT count(*) AS n FROM bronze.orders;
CREATE MATERIALIZED VIEW gold.customers AS SELECT count(*) AS n FROM silver.customers;
CREATE MATERIALIZED VIEW gold.assortment AS SELECT count(*) AS n FROM silver.products;
CREATE MATERIALIZED VIEW gold.refunds AS SELECT sum(price) AS refunded FROM silver.returned_orders;
CREATE MATERIALIZED VIEW gold.return_reasons AS SELECT DISTINCT reason FROM silver.returned_orders;
CREATE MATERIALIZED VIEW gold.categories AS SELECT DISTINCT category FROM silver.order_lines;
CREATE MATERIALIZED VIEW gold.markets AS SELECT DISTINCT country FROM silver.orders_with_customer_details;
CREATE MATERIALIZED VIEW gold.average_order_value_by_country_of_residence AS
SELECT country, avg(price) AS average FROM silver.orders_with_customer_details GROUP BY country;
CREATE MATERIALIZED VIEW gold.customer_lifetime_value AS
SELECT customer, sum(price) AS spent FROM silver.orders GROUP BY customer;
