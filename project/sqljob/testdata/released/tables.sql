CREATE TABLE a (id BIGINT, k BIGINT, v BIGINT, ts TIMESTAMP, expires TIMESTAMP, s STRING, d DECIMAL(8,2), xs ARRAY<INT>,
  m MAP<STRING, INT>, st STRUCT<x: INT, y: STRING>, rs ARRAY<STRUCT<x: INT, y: STRING>>, WATERMARK FOR ts AS ts)
  WITH ('connector' = 'kafka', 'topic' = 'a', 'format' = 'json');
CREATE TABLE b (id BIGINT, k BIGINT, v BIGINT, ts TIMESTAMP, WATERMARK FOR ts AS ts)
  WITH ('connector' = 'kafka', 'topic' = 'b', 'format' = 'json');
CREATE TABLE p (id BIGINT, k BIGINT, v BIGINT, ts TIMESTAMP, WATERMARK FOR ts AS ts, PRIMARY KEY (k) NOT ENFORCED)
  WITH ('connector' = 'upsert-kafka', 'topic' = 'p', 'key.format' = 'json', 'value.format' = 'json');
