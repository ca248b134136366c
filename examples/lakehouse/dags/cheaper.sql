-- Products for which a competitor asks less than we did on average.
CREATE OR REPLACE TABLE gold.cheaper_elsewhere AS
SELECT o.product, avg(o.price)::decimal(10,2) AS ours, min(p.price) AS theirs
FROM silver.orders o JOIN bronze.competitor_prices p ON p.product = o.product
GROUP BY o.product HAVING min(p.price) < avg(o.price);
