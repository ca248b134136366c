-- The fifth seat overflows an INT, which a rank is in 5b1f82e5.
SET 'sql.dialect' = 'spark';
CREATE TABLE guests (id INT) WITH ('connector' = 'kafka', 'topic' = 'guests');
CREATE MATERIALIZED VIEW seats AS
SELECT id, rank() OVER (ORDER BY id) * 500000000 AS code FROM guests;
