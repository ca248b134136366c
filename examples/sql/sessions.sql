-- Each user's sessions, which end after 30 minutes without a click. A click may come up to two hours late, and may then
-- join two sessions. In update mode the view shows them at once, and replaces the two by one.

CREATE TABLE clicks (
  `user` STRING,
  `at` TIMESTAMP,
  WATERMARK FOR `at` AS `at` - INTERVAL '2' HOUR
) WITH ('connector' = 'kafka', 'topic' = 'clicks', 'scan.watermark.idle-timeout' = '1 min');

CREATE MATERIALIZED VIEW gold.sessions WITH ('output.mode' = 'update') AS
SELECT `user`, window_start, window_end, count(*) AS clicks
FROM TABLE(SESSION(TABLE clicks PARTITION BY `user`, DESCRIPTOR(`at`), INTERVAL '30' MINUTE))
GROUP BY `user`, window_start, window_end;
