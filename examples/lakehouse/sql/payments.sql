CREATE TABLE payments (card STRING, amount DECIMAL(10,2), at TIMESTAMP, WATERMARK FOR at AS at - INTERVAL '10' SECOND)
WITH ('connector' = 'kafka', 'topic' = 'payments');

-- The model scores each payment as it arrives.
CREATE MATERIALIZED VIEW silver.payments AS
SELECT card, amount, at, risk(CAST(amount AS DOUBLE), hour(at)) AS risk FROM payments;

-- A card that is used three times within a minute.
CREATE MATERIALIZED VIEW gold.frauds AS
SELECT * FROM payments MATCH_RECOGNIZE (
  PARTITION BY card
  ORDER BY at
  MEASURES LAST(P.at) AS third
  AFTER MATCH SKIP PAST LAST ROW
  PATTERN (P{3}) WITHIN INTERVAL '1' MINUTE
  DEFINE P AS true);
