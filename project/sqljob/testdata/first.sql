SET 'errors' = 'files';
SET 'errors.path' = 'refused';

CREATE TABLE checkouts (user_id BIGINT, category STRING, price DECIMAL(10,2), ts TIMESTAMP,
  WATERMARK FOR ts AS ts - INTERVAL '30' SECOND) WITH ('connector' = 'kafka', 'topic' = 'checkout_events');
CREATE TABLE users (id BIGINT, name STRING, PRIMARY KEY (id) NOT ENFORCED)
  WITH ('connector' = 'upsert-kafka', 'topic' = 'users', 'key.format' = 'json', 'value.format' = 'json');
CREATE TABLE best (name STRING, total DECIMAL(20,2), PRIMARY KEY (name) NOT ENFORCED)
  WITH ('connector' = 'upsert-kafka', 'topic' = 'best', 'key.format' = 'json', 'value.format' = 'json');

CREATE MATERIALIZED VIEW gold.revenue AS
SELECT window_start, category, sum(price) AS total
FROM TABLE(TUMBLE(TABLE checkouts, DESCRIPTOR(ts), INTERVAL '1' MINUTE))
GROUP BY window_start, window_end, category;

CREATE MATERIALIZED VIEW gold.buyers AS
SELECT count(DISTINCT user_id) AS buyers FROM checkouts WHERE category IN ('a', 'b', 'c');

INSERT INTO best
SELECT upper(name), sum(price) AS total FROM checkouts LEFT JOIN users ON user_id = id
GROUP BY upper(name) ORDER BY total DESC LIMIT 3;
