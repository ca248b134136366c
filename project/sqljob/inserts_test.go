package sqljob

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/plan"
)

func phasesOf(j *Job) string {
	names := []string{"switched", "staging", "clearing", "replacing", "inheriting", "recalling"}
	var all []string
	for _, o := range change.OutputsOf(j.plan) {
		all = append(all, names[plan.SwitchOf(o.Node).Phase])
	}
	return strings.Join(all, "+")
}

// Each change of a keyed INSERT ends in an ordinary plan, and can be planned again in every phase.
func TestPhasesOfAKeyedInsert(t *testing.T) {
	const (
		sink = "CREATE TABLE o (k BIGINT, v BIGINT, PRIMARY KEY (k) NOT ENFORCED) WITH ('connector' = 'upsert-kafka', " +
			"'topic' = 'o', 'key.format' = 'json', 'value.format' = 'json');"
		sums = "INSERT INTO o SELECT uid, sum(amount) FROM orders WHERE id > 0 GROUP BY uid;"
		last = "INSERT INTO o SELECT uid, amount FROM orders WHERE id > 0;"
	)
	for _, c := range []struct {
		name, query, old, now string
		facts                 change.Facts
		want                  string
	}{
		{"filter", sums, "> 0", "> 1", change.Facts{}, "rebuild 0: staging+switched replacing"},
		{"expression", sums, "sum(amount)", "sum(amount) + 1", change.Facts{}, "derive 0: staging+switched replacing"},
		{"failing", sums, "> 0", "> 1", change.Facts{Broken: []string{"o"}}, "rebuild 0: staging replacing"},
		{"key", sums, "KEY (k)", "KEY (v)", change.Facts{}, "derive 1: staging+switched clearing replacing"},
		{"topic", sums, "= 'o'", "= 'p'", change.Facts{}, "derive 0: staging replacing"},
		{"no state", last, "> 0", "> 1", change.Facts{}, "rebuild 0: recalling+staging+switched replacing"},
		{"no state, same keys", last, "uid, amount", "uid, id", change.Facts{}, "rebuild 0: staging+switched replacing"},
		{"no state, failing", last, "> 0", "> 1", change.Facts{Broken: []string{"o"}}, "rebuild 1: staging replacing"},
		{"no replay", last, "> 0", "> 1", change.Facts{Observer: expiredInputs}, "continue 1: inheriting"},
		{"lost history", sums, "> 0", "> 1", change.Facts{Observer: expiredInputs, LoseHistory: []string{"o"}},
			"lose_history 1: staging+switched replacing"},
	} {
		t.Run(c.name, func(t *testing.T) {
			text := tables + strings.Replace(sink+c.query, c.old, c.now, 1)
			c.facts.Force = true
			u, err := compile(t, text).Upgrade(compile(t, tables+sink+c.query), c.facts)
			if err != nil {
				t.Fatal(err)
			}
			got := fmt.Sprintf("%s %d:", u.Changes[0].Way, len(u.Changes[0].Loses))
			for j := u.Job; phasesOf(j) != "switched" && len(got) <= len(c.want); {
				got += " " + phasesOf(j)
				graphOf(t, j)
				again, err := compile(t, text+"-- again").After(j, false)
				if err != nil || again.Job.Generation != j.Generation {
					t.Fatalf("a comment changes the phase %s: %v, %v", phasesOf(j), again.Changes, err)
				}
				if j, err = again.Job.Published(); err != nil {
					t.Fatal(err)
				}
			}
			if got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
