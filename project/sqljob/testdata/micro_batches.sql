SET 'sql.dialect' = 'spark';
SET 'sql.output-mode' = 'complete';
CREATE TABLE source_1 (k STRING, n BIGINT) WITH ('connector' = 'kafka', 'topic' = 'orders');
CREATE MATERIALIZED VIEW `/checkpoints/orders/_weir/0a1b2c3d-0000-4000-8000-000000000001/batches` AS
SELECT k AS c1, sum(n) AS c2 FROM STREAM source_1 GROUP BY k;
