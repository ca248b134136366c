package sqljob

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/project/change"
)

const distinctView = tables +
	"CREATE MATERIALIZED VIEW v AS SELECT uid, count(DISTINCT note) AS n FROM orders GROUP BY uid;"

// stagesOf counts the first stages of DISTINCT in a job's graph.
func stagesOf(t *testing.T, j *Job) (n int) {
	for _, op := range describedGraph(t, j).Operators {
		if op.Keyed && strings.Contains(string(op.Name), " distinct ") {
			n++
		}
	}
	return n
}

func TestWhichAggregatesAreBalanced(t *testing.T) {
	must := mustIn(t)
	for _, c := range []struct {
		old, now string
		want     int
	}{
		{"", "", 1},
		{" AS n", " AS n, count(DISTINCT note) FILTER (WHERE id > 1) AS m, max(id) AS last", 1},
		{" AS n", " AS n, sum(DISTINCT amount) AS m", 2},
		{" AS n", " AS n, max(note) AS last", 0}, // it is not pre-aggregated
		{"DISTINCT note", "note", 0},
		{"DISTINCT note", "DISTINCT rand()", 0},
		{"", "SET 'table.exec.state.ttl' = '1 d';", 0},
		{"", "SET 'table.optimizer.distinct-agg.split.enabled' = 'false';", 0},
		{"", "SET 'table.optimizer.distinct-agg.split.enabled' = 'true';", 1},
	} {
		j := compile(t, strings.Replace(distinctView, c.old, c.now, 1))
		balanced := must(Balance(j, nil))
		if got := stagesOf(t, balanced); got != c.want || stagesOf(t, j) != 0 {
			t.Errorf("%q has %d first stages, want %d", c.now, got, c.want)
		}
		if must(Balance(j, j)) != j {
			t.Errorf("%q: an aggregate that has state is balanced", c.now)
		}
		if !j.SameSubmission(balanced) {
			t.Errorf("%q: applying the same file again would upgrade the job", c.now)
		}
	}
}

// An aggregate keeps its stages, or its lack of them, through upgrades and through a restore without its pack.
func TestBalancingFollowsEdits(t *testing.T) {
	must := mustIn(t)
	plain := compile(t, distinctView)
	expired := change.Facts{Observer: expiredInputs, Force: true}
	for had, previous := range []*Job{plain, must(Balance(plain, nil))} {
		for _, c := range []struct {
			old, now      string
			facts         change.Facts
			way           string
			during, after int
		}{
			{"", "", change.Facts{}, "keep", had, had},
			{"", "SET 'table.exec.state.ttl' = '1 d';", change.Facts{}, "keep", had, had},
			{"BY uid", "BY uid HAVING count(DISTINCT note) > 1", change.Facts{}, "derive", had, had},
			{"DISTINCT note", "DISTINCT amount", change.Facts{}, "rebuild", had + 1, 1},
			{" AS n", " AS n, max(id) AS m", expired, "continue", had, 0},
		} {
			next := compile(t, strings.Replace(distinctView, c.old, c.now, 1)+"-- edited")
			u, err := next.Upgrade(previous, c.facts)
			during := must(Balance(must(u.Job, err), previous))
			after := must(must(during.Carried()).Published())
			checkGuards(t, previous, during, after)
			restored := must(next.Restoring(new(describedGraph(t, after)), false))
			got := [...]any{waysOf(u), stagesOf(t, during), stagesOf(t, after), stagesOf(t, restored)}
			if want := [...]any{c.way, c.during, c.after, c.after}; got != want {
				t.Errorf("%q after %d stages: got %v, want %v", c.now, had, got, want)
			}
		}
	}
}
