package streaming

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/sql/plan"
)

// joinOrder returns the tables of a plan with parentheses around each join.
func joinOrder(n *plan.Node) string {
	switch len(n.Inputs) {
	case 0:
		return n.Name
	case 1:
		return joinOrder(n.Inputs[0])
	default:
		return "(" + joinOrder(n.Inputs[0]) + " " + joinOrder(n.Inputs[1]) + ")"
	}
}

func TestJoinOrder(t *testing.T) {
	tables := map[string]testTable{"timed": {columns: "k BIGINT, n BIGINT, ts TIMESTAMP", time: "ts"}}
	for _, name := range []string{"a", "b", "c", "d"} {
		tables[name] = testTable{columns: "k BIGINT, n BIGINT"}
	}
	const chain = "a, b, c, d WHERE a.n = b.k AND b.n = c.k AND c.n = d.k"
	for from, want := range map[string]string{
		chain:                                   "(((a b) c) d)",
		chain + " AND d.n > 1":                  "(((a b) c) d)",
		chain + " AND d.n IN (1, 2)":            "(a (b (c d)))",
		chain + " AND c.k = 1":                  "(((a b) c) d)",
		"a, b, c WHERE a.n = c.k AND b.n = c.n": "((a c) b)",
		"a, b, c, d WHERE a.n = b.k AND a.k = c.k AND a.n = d.k AND d.n = 1": "(((a d) b) c)",
		"timed, b, c WHERE timed.n = b.k AND b.n = c.k AND c.n = 1":          "((timed b) c)",
	} {
		plan, err := planQuery(t, "SELECT 1 AS one FROM "+from, tables)
		if err != nil {
			t.Fatal(err)
		}
		if got := joinOrder(plan.Nodes[len(plan.Nodes)-1]); got != want {
			t.Errorf("%s: got %s, want %s", from, got, want)
		}
	}
}

// The join keeps only the rows that can be the highest of a window. Near a bound, that may be a neighboring window.
func TestContendersNearTheBoundsOfWindows(t *testing.T) {
	tables := map[string]testTable{"bids": {columns: "price BIGINT, ts TIMESTAMP", time: "ts", lag: time.Minute,
		rows: timed("9,1", "5,8", "5,9.5", "5,12", "1,13", "7,21", "5,20.5", "5,23")}}
	for bounds, want := range map[string]string{
		"ts >= e - INTERVAL '11' SECOND AND ts < e":                        "5,12 5,9.5 7,21 9,1",
		"ts >= e - INTERVAL '10' SECOND AND ts <= e + INTERVAL '1' SECOND": "5,12 5,20.5 7,21 9,1",
	} {
		text := `SELECT price, ts FROM bids JOIN (SELECT max(price) AS most, window_time AS e
			FROM TABLE(TUMBLE(TABLE bids, DESCRIPTOR(ts), INTERVAL '10' SECOND)) GROUP BY window_start, window_end, window_time)
			ON price = most WHERE ` + bounds
		p, err := planQuery(t, text, tables)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.ContainsFunc(p.Nodes, func(n *plan.Node) bool { return strings.HasPrefix(n.Op.String(), "Contenders") }) {
			t.Errorf("%s keeps all rows:\n%s", bounds, p.Explain())
		}
		if got := inSeconds(runQuery(t, text, tables)); got != want {
			t.Errorf("%s: got %s, want %s", bounds, got, want)
		}
	}
}
