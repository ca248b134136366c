package sqljob

import (
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/project/change"
)

// idsOf says where each view of a job has its row ids.
func idsOf(t *testing.T, j *Job) string {
	g := describedGraph(t, j)
	var all []string
	for _, o := range change.OutputsOf(j.plan) {
		switch from := g.Operator(g.Edges[g.In(dataflow.OperatorID(o.Name))[0]].From); {
		case strings.HasSuffix(string(from.Name), " rejects"):
			all = append(all, "groups")
		case from.Inputs == 2:
			all = append(all, "inherited")
		default:
			all = append(all, "apart")
		}
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

const groupedView = tables + "CREATE MATERIALIZED VIEW v AS SELECT sum(amount) AS s, uid FROM orders GROUP BY uid;"

func TestWhichViewsGetGroupIDs(t *testing.T) {
	for _, c := range []struct{ old, now, want string }{
		{"", "", "groups"},
		{"BY uid;", "BY uid; CREATE MATERIALIZED VIEW w AS SELECT uid, s FROM v;", "apart groups"},
		{"BY uid", "BY uid HAVING sum(amount) > 1", "groups"},
		{"BY uid", "BY uid, note", "apart"},
		{"sum(amount)", "round(sum(amount))", "groups"},
		{"AS s,", "AS s, now() AS seen,", "groups"},
		{"s, uid", "s, uid + 1 AS next", "apart"},
	} {
		j := compile(t, strings.Replace(groupedView, c.old, c.now, 1))
		if got := idsOf(t, mustIn(t)(j.WithGroupIDs(nil))); got != c.want {
			t.Errorf("%q: %s, want %s", c.now, got, c.want)
		}
		if mustIn(t)(j.WithGroupIDs(j)) != j {
			t.Errorf("%q: a view that has state gets them", c.now)
		}
	}
}

func TestGroupIDsFollowEdits(t *testing.T) {
	must := mustIn(t)
	previous := must(compile(t, groupedView).WithGroupIDs(nil))
	expired := change.Facts{Observer: expiredInputs, Force: true}
	for _, c := range []struct {
		old, now           string
		facts              change.Facts
		way, during, after string
	}{
		{"", "", change.Facts{}, "keep", "groups", "groups"},
		{"", "SET 'table.exec.state.ttl' = '1 d';", change.Facts{}, "keep", "groups", "groups"},
		{"BY uid", "BY uid HAVING sum(amount) > 1", change.Facts{}, "derive", "apart groups", "apart"},
		{"AS s,", "AS total,", change.Facts{}, "derive", "apart groups", "apart"},
		{"sum(amount)", "max(amount)", change.Facts{}, "rebuild", "groups groups", "groups"},
		{"AS s,", "AS s, max(id) AS m,", expired, "continue", "groups", "groups"},
		{"BY uid", "BY uid HAVING max(id) > 1", expired, "continue", "inherited", "apart"},
	} {
		next := compile(t, strings.Replace(groupedView, c.old, c.now, 1)+"-- edited")
		u, err := next.Upgrade(previous, c.facts)
		during := must(must(u.Job, err).WithGroupIDs(previous))
		after := must(must(during.Carried()).Published())
		checkGuards(t, previous, during, after)
		restored := must(next.Restoring(new(describedGraph(t, after)), false))
		got := []string{waysOf(u), idsOf(t, during), idsOf(t, after), idsOf(t, restored)}
		if want := []string{c.way, c.during, c.after, c.after}; !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", c.now, got, want)
		}
	}
}
