CREATE MATERIALIZED VIEW gold.revenue AS
SELECT lower(shop) AS shop, count(*) AS orders, sum(price) AS revenue
FROM bronze.orders
GROUP BY lower(shop);
