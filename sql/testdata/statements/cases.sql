-- Forms that the generator lacks, one statement in each line. record.py script records the table t after each.
CREATE TABLE t (id int, s struct<a: int, b: string>, xs array<struct<k: int, v: string>>, d decimal) USING DELTA PARTITIONED BY (day date) TBLPROPERTIES ('delta.enableTypeWidening' = true, 'delta.columnMapping.mode' = 'name', delta.enableChangeDataFeed = true)
INSERT INTO t PARTITION (day = DATE '2026-01-31') VALUES (1, named_struct('x', 1.9, 'y', 2), array(named_struct('v', '3', 'k', 4)), 1.5), (2, NULL, NULL, 2.5)
INSERT OVERWRITE t PARTITION (day = NULL) (id) VALUES (3)
INSERT OVERWRITE t PARTITION (day = NULL) (id) VALUES (4)
INSERT OVERWRITE t PARTITION (day = '2026-2-3') (id) VALUES (5)
UPDATE default.t SET xs = array(named_struct('v', 5, 'k', '6'), NULL) WHERE default.t.id = 2
MERGE WITH SCHEMA EVOLUTION INTO t USING (SELECT 1 AS id, named_struct('c', true, 'a', 7) AS s) u ON t.id = u.id WHEN MATCHED THEN UPDATE SET *
MERGE WITH SCHEMA EVOLUTION INTO t USING (SELECT 2 AS id, 'x' AS note, 1 AS unused) u ON t.id = u.id WHEN MATCHED THEN UPDATE SET note = u.note
MERGE WITH SCHEMA EVOLUTION INTO t USING (SELECT 3000000000 AS id) u ON t.id = u.id WHEN NOT MATCHED THEN INSERT *
MERGE INTO t USING (VALUES (1, 1), (1, 2) AS v(id, n)) u ON t.id = u.id WHEN MATCHED AND u.n = 2 THEN UPDATE SET d = n
WITH u AS (SELECT 6 AS id) MERGE INTO t USING u ON t.id = u.id WHEN NOT MATCHED THEN INSERT (t.id) VALUES (id)
ALTER TABLE t ADD COLUMNS (s.z int FIRST, xs.element.w date AFTER k)
ALTER TABLE t RENAME COLUMN s.b TO bb
ALTER TABLE t DROP COLUMNS (xs.element.v, d)
ALTER TABLE t ALTER COLUMN s.a TYPE bigint
ALTER TABLE t ALTER COLUMN s.a AFTER c
ALTER TABLE t RENAME COLUMN s.a TO bb
UPDATE t SET s.z = s.a + 1
DROP TABLE t
CREATE TABLE t (id int, c char(3), note string) USING DELTA
DECLARE VARIABLE note = 'variable'
DECLARE n int DEFAULT 2
SET VAR n = (SELECT count(*) + n * 1.9 FROM t)
INSERT INTO t VALUES (n, 'a', note)
SET VAR (n, note) = (SELECT max(id) + 1, 'other' FROM t)
INSERT INTO t SELECT n, c = 'a' AND c IN ('a', 'long') AND c NOT LIKE 'a', note FROM t
INSERT INTO t SELECT n, if(c = 'a' AND c IN ('a', 'long') AND c NOT LIKE 'a', 'y', 'n'), note || session.note FROM t
CREATE FUNCTION half(x int, step int DEFAULT 2) RETURNS int RETURN x / step
CREATE FUNCTION note_of(id int) RETURN SELECT max(note) FROM t WHERE t.id = note_of.id
CREATE FUNCTION shadowed(id int) RETURN SELECT max(id) FROM t
CREATE TEMPORARY FUNCTION above(n int) RETURNS TABLE (k string) RETURN SELECT id FROM t WHERE id > n
INSERT INTO t SELECT half(id + 4), half(step => 3, x => 20), note_of(id + 1) FROM t
INSERT INTO t SELECT shadowed(99), k, NULL FROM above(3)
CREATE VIEW v AS SELECT *, substr(note, 0, 2) AS short FROM t
SET spark.databricks.delta.schema.autoMerge.enabled = true
INSERT INTO t SELECT 7.7, 'b', 'wider', 1.5 AS extra
INSERT INTO t BY NAME SELECT 8 AS id, true AS flag
RESET spark.databricks.delta.schema.autoMerge.enabled
INSERT INTO t BY NAME SELECT 8 AS id, true AS other
INSERT INTO t (id, c, note) SELECT * EXCEPT (note) FROM v WHERE id = 7
SET spark.databricks.delta.write.txnAppId = nightly
SET spark.databricks.delta.write.txnVersion = 5
UPDATE t SET id = id + 10
UPDATE t SET id = id + 10
RESET spark.databricks.delta.write.txnAppId
RESET spark.databricks.delta.write.txnVersion
SET spark.databricks.delta.replaceWhere.constraintCheck.enabled = false
INSERT INTO t REPLACE WHERE id < 18 SELECT 50, 'c', NULL, NULL, NULL
