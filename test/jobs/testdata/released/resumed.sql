-- Each line of the input has its number n, and n % 3. Key 0 has enough rows for several pages or chunks of state.
CREATE TABLE events (n BIGINT, third BIGINT, k AS CASE WHEN n % 4 = 0 THEN third ELSE 0 END, v AS n * 37 % 701,
  ts AS TIMESTAMP '2026-01-01 00:00:00' + (n + 10 - third * 5) * INTERVAL '1' SECOND, arrived AS PROCTIME(),
  WATERMARK FOR ts AS ts - INTERVAL '3' MINUTE)
  WITH ('connector' = 'filesystem', 'path' = '/proc/self/cwd/in', 'format' = 'csv', 'source.monitor-interval' = '100ms');
CREATE TABLE versions (n BIGINT, third BIGINT PRIMARY KEY,
  ts AS TIMESTAMP '2026-01-01 00:00:00' + n * INTERVAL '1' SECOND, WATERMARK FOR ts AS ts - INTERVAL '3' MINUTE)
  WITH ('connector' = 'filesystem', 'path' = '/proc/self/cwd/in', 'format' = 'csv', 'source.monitor-interval' = '100ms');
CREATE TABLE names (n BIGINT, third BIGINT)
  WITH ('connector' = 'filesystem', 'path' = '/proc/self/cwd/names', 'format' = 'csv');
CREATE TABLE results (query STRING, a BIGINT, b BIGINT)
  WITH ('connector' = 'filesystem', 'path' = '/proc/self/cwd/results', 'format' = 'debezium-json');
CREATE TABLE sorted (n BIGINT, ts TIMESTAMP)
  WITH ('connector' = 'filesystem', 'path' = '/proc/self/cwd/sorted', 'format' = 'csv');

CREATE VIEW few AS SELECT * FROM events WHERE n % 7 = 0;
CREATE VIEW totals AS SELECT n % 90 AS id, sum(v) % 701 AS v FROM events GROUP BY n % 90;

INSERT INTO sorted SELECT n, ts FROM events ORDER BY ts;

INSERT INTO results
SELECT 'range', e.n, f.n FROM events e JOIN few f ON e.v BETWEEN f.v AND f.v + f.n % 9
UNION ALL SELECT 'range-full', t.id, f.n FROM totals t FULL JOIN few f ON t.v > f.v AND t.v < f.v + 8
UNION ALL SELECT 'range-anti', n, k FROM events e
  WHERE NOT EXISTS (SELECT * FROM few f WHERE f.k = e.k AND f.n > e.v)
UNION ALL SELECT 'interval-full', e.n, f.n FROM events e FULL JOIN few f
  ON e.k = f.k AND f.ts BETWEEN e.ts AND e.ts + INTERVAL '200' SECOND AND e.v % 20 = f.v % 20 + e.third * f.third
UNION ALL SELECT 'interval-max', f.n, max(e.v) FROM few f JOIN events e
  ON e.k = f.k AND e.ts BETWEEN f.ts - INTERVAL '170' SECOND AND f.ts - INTERVAL '160' SECOND GROUP BY f.n
UNION ALL SELECT 'interval-semi', n, k FROM events e
  WHERE EXISTS (SELECT * FROM few f WHERE f.k = e.k AND f.ts BETWEEN e.ts AND e.ts + INTERVAL '40' SECOND)
UNION ALL SELECT 'temporal', e.n, v.n FROM events e LEFT JOIN versions FOR SYSTEM_TIME AS OF e.ts AS v ON e.k = v.third
UNION ALL SELECT 'lookup', f.n, x.n FROM few f LEFT JOIN names FOR SYSTEM_TIME AS OF f.arrived AS x ON f.n % 4 = x.third
UNION ALL SELECT 'over', n, sum(v) OVER (PARTITION BY k ORDER BY ts ROWS 9 PRECEDING) FROM few
UNION ALL SELECT 'over-changing', id, lag(id) OVER (PARTITION BY id % 2 ORDER BY v, id) FROM totals
UNION ALL SELECT 'pattern', a, b FROM few MATCH_RECOGNIZE (
  PARTITION BY k ORDER BY ts MEASURES low.n AS a, high.n AS b AFTER MATCH SKIP TO NEXT ROW
  PATTERN (low other* high) WITHIN INTERVAL '2' MINUTE DEFINE other AS other.v < 600, high AS high.v >= 600);
