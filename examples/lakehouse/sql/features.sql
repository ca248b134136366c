-- What each customer has bought. The shop looks it up over the PostgreSQL protocol or REST.
CREATE MATERIALIZED VIEW gold.customers AS
SELECT `user` AS customer, count(*) AS orders, sum(quantity * price) AS spent FROM silver.orders GROUP BY `user`;

CREATE INDEX by_customer ON gold.customers (customer) WITH (max_lag = '1s');
