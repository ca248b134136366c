package sqljob

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/sql/plan"
)

func inOutputMode(mode, query string) string {
	return "SET 'sql.dialect' = 'spark'; SET 'sql.output-mode' = '" + mode + `';
CREATE TABLE raw (k STRING, n INT, ts TIMESTAMP) WITH ('connector' = 'kafka', 'topic' = 'raw');
CREATE TABLE dim (k STRING, m INT) WITH ('connector' = 'delta', 'table' = 'dim');
CREATE VIEW timed AS SELECT * FROM raw WATERMARK ts DELAY OF INTERVAL 1 MINUTE;
` + query
}

// Each query gets an operator that it does not get without the setting.
func TestOutputModeChoosesOperators(t *testing.T) {
	const windows = "SELECT window.end, max(n) FROM timed GROUP BY window(ts, '1 hour')"
	for _, c := range []struct{ mode, query, want string }{
		{"append", windows, `.Batched="true"`},
		{"update", windows, `.Window.Open="true"`},
		{"update", "SELECT max(n) FROM raw GROUP BY k", `.Calls[1].Function="count"`},
		{"update", "SELECT max(n) FROM raw", "Updates"},
		{"complete", windows, "Windows "},
		{"append", "SELECT DISTINCT k FROM raw", "FirstRow "},
		{"append", "SELECT DISTINCT k, ts FROM timed", `.Expires="true"`},
		{"append", "SELECT * FROM dim RIGHT JOIN raw USING (k)", `LookupJoin .Join.Kind="left"`},
		{"append", "SELECT * FROM raw ANTI JOIN dim ON raw.k = dim.k AND n < m", `LookupJoin .Join.Kind="anti"`},
		{"append", "SELECT a.k FROM timed a LEFT JOIN timed b ON a.k = b.k AND a.ts = b.ts", `.DropsLate="true"`},
	} {
		has := func(text string) bool {
			j := compile(t, text)
			graphOf(t, j)
			return slices.ContainsFunc(j.plan.Nodes, func(n *plan.Node) bool {
				return strings.Contains(plan.Fingerprint(n.Op), c.want)
			})
		}
		text := inOutputMode(c.mode, c.query)
		with, without := has(text), has(strings.Replace(text, "SET 'sql.output-mode'", "--", 1))
		if !with || without {
			t.Errorf("%s has %s in the mode %s: %t, and without a mode: %t", c.query, c.want, c.mode, with, without)
		}
	}
}

func TestOutputModeRefusals(t *testing.T) {
	for _, c := range []struct{ mode, query, want string }{
		{"upsert", "TABLE raw", "want append, update or complete"},
		{"append", "SELECT count(*) FROM raw GROUP BY window(ts, '1 hour')", "a column with a watermark"},
		{"complete", "TABLE raw", "needs an aggregation"},
		{"update", "SELECT max(c) FROM (SELECT count(*) AS c FROM raw GROUP BY k)", "allows one aggregation"},
		{"update", "SELECT count(*) FROM timed GROUP BY k, session_window(ts, '1 hour')", "sessions that merge"},
		{"append", "SELECT * FROM dim LEFT JOIN raw USING (k)", "cannot take rows back"},
	} {
		if _, err := tryCompile(t, inOutputMode(c.mode, c.query)); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s in the mode %s: got %v, want %q", c.query, c.mode, err, c.want)
		}
	}
}
