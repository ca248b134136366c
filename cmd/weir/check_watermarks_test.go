package main

import (
	"strings"
	"testing"
)

func TestCheckWarnsOfWatermarksThatAreNotFollowed(t *testing.T) {
	const (
		timed = ", WATERMARK FOR ts AS ts"
		view  = "CREATE MATERIALIZED VIEW bronze AS"
		table = "CREATE TABLE bronze (n INT, sent TIMESTAMP, ts TIMESTAMP) WITH ('connector' = 'delta', 'table' = 'bronze'"
	)
	for _, c := range []struct{ name, watermark, sink, time, want string }{
		{"a view", timed, view, "ts", ""},
		{"a table", timed, table + "); INSERT INTO bronze", "ts", ""},
		{"only in the reader", "", view, "ts", "has no watermark for ts"},
		{"another column", timed, view, "sent", "has a watermark only for ts"},
		{"a computed time", timed, view, "timestamp_seconds(n) AS own", "computed after the table"},
		{"buffered rows", timed, table + ", 'commit_interval' = '5m'); INSERT INTO bronze", "ts", "remove commit_interval"},
	} {
		t.Run(c.name, func(t *testing.T) {
			inFolder(t, map[string]string{
				"weir.yaml": "project: shop\ndialect: spark\ntopics:\n  t: {partitions: 2}\n",
				"first.sql": "CREATE TABLE t (n INT, sent TIMESTAMP, ts TIMESTAMP" + c.watermark +
					") WITH ('connector' = 'kafka', 'topic' = 't');" + c.sink + " SELECT * FROM t",
				"second.sql": "CREATE MATERIALIZED VIEW silver AS SELECT * FROM STREAM bronze WATERMARK " + c.time +
					" DELAY OF INTERVAL 1 MINUTE",
			})
			_, said, err := weir(t, "check")
			warns := strings.Contains(said, "second.sql: rows of bronze can be late")
			if err != nil || warns != (c.want != "") || !strings.Contains(said, c.want) {
				t.Errorf("got %v and %q, want %q", err, said, c.want)
			}
		})
	}
}
