CREATE TABLE o (id BIGINT, customer BIGINT, product BIGINT, cents BIGINT)
WITH ('connector' = 'kafka', 'topic' = 'orders');
CREATE TABLE c (id BIGINT, country STRING) WITH ('connector' = 'kafka', 'topic' = 'customers');
CREATE TABLE p (id BIGINT, category STRING) WITH ('connector' = 'kafka', 'topic' = 'products');
CREATE TABLE r (id BIGINT, reason STRING) WITH ('connector' = 'kafka', 'topic' = 'returns');

CREATE MATERIALIZED VIEW bronze.orders AS SELECT * FROM o;
CREATE MATERIALIZED VIEW bronze.customers AS SELECT * FROM c;
CREATE MATERIALIZED VIEW bronze.products AS SELECT * FROM p;
CREATE MATERIALIZED VIEW bronze.returns AS SELECT * FROM r;
