-- Four seats fit an INT, so the types of 5b1f82e5 stay.
SET 'sql.dialect' = 'spark';
CREATE TABLE guests (id INT) WITH ('connector' = 'kafka', 'topic' = 'guests');
CREATE MATERIALIZED VIEW seats AS
SELECT id, seat * 500000000 AS code, typeof(seat * 500000000) AS type
FROM (SELECT id, rank() OVER (ORDER BY id) AS seat FROM guests) WHERE seat <= 4;
