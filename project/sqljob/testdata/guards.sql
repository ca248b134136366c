-- The guards of state that first.sql and time.sql do not have.
SET 'table.exec.state.ttl' = '1 h';

CREATE TABLE orders (id BIGINT, product STRING, cents BIGINT, ts TIMESTAMP, arrived AS PROCTIME(),
  WATERMARK FOR ts AS ts) WITH ('connector' = 'kafka', 'topic' = 'orders');

CREATE VIEW minutes AS SELECT * FROM TABLE(TUMBLE(TABLE orders, DESCRIPTOR(ts), INTERVAL '1' MINUTE));

CREATE MATERIALIZED VIEW cheaper AS
SELECT a.id FROM orders a FULL JOIN orders b ON a.product = b.product AND a.cents < b.cents + 1;

CREATE MATERIALIZED VIEW buyers AS SELECT count(DISTINCT id) AS n FROM minutes GROUP BY window_start, window_end;

CREATE MATERIALIZED VIEW sessions AS
SELECT id, window_end FROM TABLE(SESSION(TABLE orders PARTITION BY product, DESCRIPTOR(ts), INTERVAL '5' MINUTE));

CREATE MATERIALIZED VIEW open_ranks WITH ('output.mode' = 'update') AS
SELECT id FROM minutes QUALIFY RANK() OVER (PARTITION BY window_start, window_end ORDER BY cents) <= 3;

CREATE MATERIALIZED VIEW open_pairs WITH ('output.mode' = 'update') AS
SELECT m.id FROM minutes m JOIN (SELECT window_end, sum(cents) AS total FROM minutes GROUP BY window_start, window_end) x
ON m.window_end = x.window_end AND m.cents = x.total;

CREATE MATERIALIZED VIEW running AS SELECT sum(cents) OVER (ORDER BY arrived) AS total FROM orders;
