-- What each customer has bought, for services that need it within a millisecond.
CREATE TABLE customers (`user` STRING, orders BIGINT, spent DECIMAL(18,2), PRIMARY KEY (`user`) NOT ENFORCED)
WITH ('connector' = 'redis', 'url' = '${redis}', 'key' = 'customer:{user}');

INSERT INTO customers SELECT `user`, count(*), sum(quantity * price) FROM silver.orders GROUP BY `user`;
