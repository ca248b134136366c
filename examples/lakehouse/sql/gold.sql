CREATE MATERIALIZED VIEW gold.revenue AS
SELECT day, region, product, count(*) AS orders, sum(quantity * price) AS revenue
FROM silver.orders
GROUP BY day, region, product;
