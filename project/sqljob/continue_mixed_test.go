package sqljob

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/project/change"
)

func TestMixingTwoExpressionsNeedsConsent(t *testing.T) {
	const union = " UNION ALL SELECT y FROM e"
	for _, c := range []struct{ query, old, now, want string }{
		{"x AS a FROM e", "x AS", "x DIV 100 AS", "mixes"},
		{"x AS a FROM e", "x AS", "x / 100 AS", "mixes"},
		{"x * 2 AS a FROM e", "* 2", "* 3", "mixes"},
		{"x AS a FROM e", "x AS", "k AS", "mixes"},
		{"x AS a FROM e" + union, "SELECT y", "SELECT y * 2", "mixes"},
		{"k, sum(x) AS a FROM e GROUP BY k", "(x)", "(x DIV 100)", "mixes"},
		{"sum(x) AS a FROM e", "(x)", "(x DIV 100)", "mixes"},
		{"k % 2 AS a, sum(x) AS s FROM e GROUP BY k % 2", "% 2", "% 3", "mixes"},
		{"x AS a FROM e", "x AS", "x AS cents, x / 100 AS", "derive"}, // the advice of the plan
		{"sum(x) AS a FROM e", "AS a FROM e", "+ 1 AS a FROM e WHERE y > 0", "continue"},
		{"x AS a FROM e", "x AS", "y, CAST(x AS BIGINT) AS", "continue"},
		{"x AS a FROM e", "x AS", "y, CAST(x AS STRING) AS", "continue"},
		{"x * 2 AS a FROM e", "x INT", "x BIGINT", "continue"},
		{"CAST(x * 2 AS STRING) AS a FROM e", "x INT", "x DOUBLE", "continue"},
		{"CAST(x + 1 AS DECIMAL(12, 2)) AS a FROM e", "x INT", "x DOUBLE", "continue"},
		{"CAST(x + 1 AS STRING) AS a FROM e", "x INT", "x DECIMAL(12, 2)", "continue"},
		{"x AS a FROM e", "FROM e", "FROM e" + union, "continue"},
	} {
		text := strings.ReplaceAll(continuedTables, "@t", "INT") + "CREATE MATERIALIZED VIEW v AS SELECT " + c.query
		u, err := compile(t, strings.ReplaceAll(text, c.old, c.now)).Upgrade(compile(t, text), change.Facts{Observer: expiredInputs})
		mixes := strings.Contains(fmt.Sprint(err), "the column a of v mixes")
		if c.want == "mixes" && !mixes || c.want != "mixes" && (err != nil || waysOf(u) != c.want) {
			t.Errorf("%s with %s: got %s, %v; want %s", c.query, c.now, waysOf(u), err, c.want)
		}
	}
}
