CREATE TABLE IF NOT EXISTS gold.risky_cards (card string, payments bigint, day date) PARTITIONED BY (day);

INSERT OVERWRITE gold.risky_cards PARTITION (day = :day)
SELECT card, count(*) FROM silver.payments
WHERE CAST("at" AS DATE) = :day AND risk(CAST(amount AS DOUBLE), CAST(hour("at") AS INTEGER)) > 0.5
GROUP BY card;
