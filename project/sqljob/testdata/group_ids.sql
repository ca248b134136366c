SET 'errors' = 'drop';
CREATE TABLE e (k BIGINT, x DOUBLE) WITH ('connector' = 'kafka', 'topic' = 'e', 'format' = 'json');
CREATE MATERIALIZED VIEW totals AS SELECT k, round(sum(x)) AS s FROM e GROUP BY k HAVING count(*) > 1;
CREATE MATERIALIZED VIEW amounts AS SELECT DISTINCT x FROM e;
