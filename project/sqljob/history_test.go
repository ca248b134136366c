package sqljob

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/project/change"
)

// A snapshot or a compacted topic rebuilds only the views that depend on nothing but the current rows.
func TestViewsOfHistoryAreNotRebuiltFromCurrentRows(t *testing.T) {
	const (
		timed    = "ts TIMESTAMP, WATERMARK FOR ts AS ts"
		debezium = " WITH ('connector' = 'kafka', 'topic' = 'c', 'format' = 'debezium-json');"
		inputs   = "SET 'sql.dialect' = 'spark';" +
			"CREATE TABLE e (k INT, " + timed + ") WITH ('connector' = 'kafka', 'topic' = 'e');" +
			"CREATE TABLE c (id INT, x INT, y INT, operation STRING METADATA, " + timed +
			", PRIMARY KEY (id) NOT ENFORCED)" + debezium +
			"CREATE TABLE keyless (x INT, y INT)" + debezium
		view = "CREATE MATERIALIZED VIEW v AS SELECT "
	)
	compacted := func(scan change.Reread) (in change.Input, _ error) {
		if scan.Table != "e" && !scan.ByKey {
			in.Missing = "it is compacted"
		}
		return in, nil
	}
	for _, c := range []struct{ name, text, want string }{
		{"current rows", view + "id, @ FROM c", "rebuild"},
		{"join", view + "k, @ FROM e JOIN c ON k = id", "rebuild"},
		{"temporal join", view + "k, @ FROM e JOIN c FOR SYSTEM_TIME AS OF e.ts ON k = id", "continue"},
		{"windows, which never close", view + "sum(@) AS s " +
			"FROM TABLE(TUMBLE(TABLE c, DESCRIPTOR(ts), INTERVAL '1' HOUR)) GROUP BY window_start, window_end", "rebuild"},
		{"changelog", view + "operation, @ FROM STREAM c", "continue"},
		{"retractions without a key", view + "@ FROM keyless", "continue"},
		{"type 2", "CREATE STREAMING TABLE v FLOW AUTO CDC FROM STREAM c KEYS (id) APPLY AS DELETE WHEN " +
			"operation = 'delete' SEQUENCE BY ts COLUMNS id, @ STORED AS SCD TYPE 2", "continue"},
	} {
		t.Run(c.name, func(t *testing.T) {
			version := func(column string) *Job { return compile(t, inputs+strings.Replace(c.text, "@", column, 1)) }
			u, err := version("y").Upgrade(version("x"), change.Facts{Observer: change.Observer{Input: compacted}, Force: true})
			if err != nil || waysOf(u) != c.want {
				t.Fatalf("got %q, %v; want %q", waysOf(u), err, c.want)
			}
			graphOf(t, u.Job)
		})
	}
}
