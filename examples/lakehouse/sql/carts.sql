-- Carts without a checkout within 5 minutes of the last add.
CREATE TABLE carts (`user` STRING, type STRING, at TIMESTAMP, WATERMARK FOR at AS at - INTERVAL '10' SECOND)
WITH ('connector' = 'kafka', 'topic' = 'carts');

CREATE MATERIALIZED VIEW gold.abandoned_carts AS
SELECT * FROM carts MATCH_RECOGNIZE (
  PARTITION BY `user`
  ORDER BY at, type -- of equal times, adds come first
  MEASURES A.at AS last_add
  PATTERN (A [^B]) WITHIN INTERVAL '5' MINUTE
  DEFINE A AS type = 'add', B AS type IN ('add', 'checkout'));
