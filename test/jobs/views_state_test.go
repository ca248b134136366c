package jobs

import (
	"errors"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/statetable"
	"github.com/weirstream/weir/test/rig"
)

func TestTheStateOfViewsIsFoundByValue(t *testing.T) {
	testenv.Part(t, "views")
	t.Parallel()
	c := newContinuing(t, numberedViews(
		"SELECT k, count(*) AS n FROM e JOIN u ON k = uid GROUP BY k HAVING sum(x) > 0",
		"SELECT count(*) AS n"+inMinutes+"GROUP BY window_start, window_end, CAST(k AS BIGINT)"))
	c.become("1,2 2,1", "2")
	from, err := c.c.Jobs.Source(t.Context(), "views", 0)
	rig.Check(t, err)
	all, err := statetable.List(from.Manifest)
	if rig.Check(t, err); len(all.Operators) < 5 {
		t.Fatalf("a keyed table, a join, two aggregates and a view have only %+v", all.Operators)
	}
	for _, op := range all.Operators {
		if strings.HasSuffix(string(op.Name), " truncates") {
			continue // its keys are buckets
		}
		for key, want := range map[string]bool{"2": true, "9": false} {
			if got, err := statetable.Get(t.Context(), from, op.Name, &key); err != nil || got.Found != want {
				t.Errorf("key %s of %s with %s: %+v, %v", key, op.Name, op.Key, got, err)
			}
		}
		from.Manifest.Plan.Graph.Operator(op.Name).Layout.SQLKey = nil // as an older version has described it
		if got, err := statetable.Get(t.Context(), from, op.Name, new("2")); err == nil {
			t.Errorf("%s answers %+v without knowing its columns", op.Name, got)
		}
	}
}

// The job manager runs a pack of its own for a view whose groups have its row ids.
func TestAJobWithGroupIDsIsStartedAgain(t *testing.T) {
	testenv.Part(t, "views")
	t.Parallel()
	const totals = "SELECT k, sum(x) AS s FROM e GROUP BY k"
	c := newContinuing(t, numberedViews(totals))
	c.become("1,30 2,30 -,5")
	if _, err := c.c.Run(t.Context(), c.request(numberedViews(totals))); !errors.As(err, new(*fsm.LiveError)) {
		t.Errorf("running the same file again gives %v", err)
	}

	c.change(numberedViews(totals + " HAVING sum(x) > 5")) // a derived view keeps its ids apart
	c.become("1,30 2,30")
	_, err := c.c.Jobs.Stop(t.Context(), c.running(), true)
	rig.Check(t, err)
	testenv.Eventually(t, "the job to drain", func() bool { return c.c.Jobs.Live("views") == nil })
	c.send(1)
	_, err = c.c.Rebuild(t.Context(), "views", api.RebuildRequest{ID: "1", Tables: []string{"v0"}})
	rig.Check(t, err)
	c.become("1,31 2,30 3,40")
}
