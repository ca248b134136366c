-- Finds carts without a checkout within 5 minutes of the last add.
--
-- A checkout 4:59.999999 after the last add saves the cart, and one at exactly 5:00 does not. In a quiet shop no later
-- event shows that the 5 minutes are over, so the watermark follows the clock there.
CREATE TABLE carts (
  shopper STRING,
  kind STRING,
  ts TIMESTAMP,
  WATERMARK FOR ts AS ts - INTERVAL '1' MINUTE
) WITH ('connector' = 'kafka', 'topic' = 'carts', 'format' = 'json', 'scan.watermark.follow-clock' = '30s');

CREATE MATERIALIZED VIEW gold.abandoned AS
SELECT * FROM carts MATCH_RECOGNIZE (
  PARTITION BY shopper
  ORDER BY ts, kind -- of equal times, adds come first
  MEASURES A.ts AS last_add
  PATTERN (A [^B]) WITHIN INTERVAL '5' MINUTE
  DEFINE A AS kind = 'add', B AS kind IN ('add', 'checkout'));
