CREATE TABLE orders (id BIGINT, product STRING, cents BIGINT, ts TIMESTAMP, arrived AS PROCTIME(),
  WATERMARK FOR ts AS ts - INTERVAL '30' SECOND) WITH ('connector' = 'kafka', 'topic' = 'orders');
CREATE TABLE payments (id BIGINT, ts TIMESTAMP, WATERMARK FOR ts AS ts) WITH ('connector' = 'kafka', 'topic' = 'payments');
CREATE TABLE prices (product STRING, cents BIGINT, ts TIMESTAMP, PRIMARY KEY (product) NOT ENFORCED,
  WATERMARK FOR ts AS ts) WITH ('connector' = 'upsert-kafka', 'topic' = 'prices', 'key.format' = 'raw');
CREATE TABLE names (product STRING, name STRING) WITH ('connector' = 'filesystem', 'path' = '/data/names');
CREATE TABLE screen (id BIGINT, ts TIMESTAMP) WITH ('connector' = 'print');

CREATE VIEW minutes AS SELECT * FROM TABLE(TUMBLE(TABLE orders, DESCRIPTOR(ts), INTERVAL '1' MINUTE));

CREATE MATERIALIZED VIEW counts AS SELECT id, window_end, count(*) AS n FROM minutes GROUP BY id, window_start, window_end;

CREATE MATERIALIZED VIEW open_sums WITH ('output.mode' = 'update') AS
SELECT window_end, sum(cents) AS total FROM minutes GROUP BY window_start, window_end;

CREATE MATERIALIZED VIEW sessions AS
SELECT product, window_start, sum(cents) AS total
FROM TABLE(SESSION(TABLE orders PARTITION BY product, DESCRIPTOR(ts), INTERVAL '5' MINUTE))
GROUP BY product, window_start, window_end;

CREATE MATERIALIZED VIEW dearest AS
SELECT id FROM minutes QUALIFY ROW_NUMBER() OVER (PARTITION BY window_start, window_end ORDER BY cents DESC) <= 3;

CREATE MATERIALIZED VIEW highest AS
SELECT m.id FROM minutes m JOIN (SELECT window_end, max(cents) AS most FROM minutes GROUP BY window_start, window_end) x
ON m.window_end = x.window_end AND m.cents = x.most;

CREATE MATERIALIZED VIEW unpaid AS
SELECT o.id FROM orders o WHERE NOT EXISTS
  (SELECT * FROM payments p WHERE p.id = o.id AND p.ts BETWEEN o.ts AND o.ts + INTERVAL '1' HOUR);

CREATE MATERIALIZED VIEW priced AS
SELECT o.id, p.cents, n.name FROM orders o
LEFT JOIN names FOR SYSTEM_TIME AS OF o.arrived AS n ON o.product = n.product
LEFT JOIN prices FOR SYSTEM_TIME AS OF o.ts AS p ON o.product = p.product;

CREATE MATERIALIZED VIEW firsts AS SELECT id FROM orders QUALIFY ROW_NUMBER() OVER (PARTITION BY id ORDER BY ts) = 1;

CREATE MATERIALIZED VIEW running AS
SELECT id, sum(cents) OVER (PARTITION BY product ORDER BY ts ROWS 9 PRECEDING) AS total FROM orders;

CREATE MATERIALIZED VIEW steps AS SELECT id, lag(id) OVER (PARTITION BY product ORDER BY cents) AS cheaper FROM orders;

CREATE MATERIALIZED VIEW rises AS
SELECT * FROM orders MATCH_RECOGNIZE (
  PARTITION BY product ORDER BY ts MEASURES B.id AS id
  PATTERN (A B) WITHIN INTERVAL '1' HOUR DEFINE B AS B.cents > A.cents);

INSERT INTO screen SELECT id, ts FROM payments ORDER BY ts;
