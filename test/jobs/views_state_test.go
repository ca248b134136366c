package jobs

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/statetable"
	"github.com/weirstream/weir/test/rig"
)

func TestTheStateOfViewsIsFoundByValue(t *testing.T) {
	testenv.QuickPart(t, "sql")
	t.Parallel()
	c := newContinuing(t, numberedViews(
		"SELECT k, count(*) AS n FROM e JOIN u ON k = uid GROUP BY k HAVING sum(x) > 0", "SELECT uid FROM u",
		"SELECT count(*) AS n"+inMinutes+"GROUP BY window_start, window_end, CAST(k AS BIGINT)"))
	c.become("1,2 2,1", "1 2 3", "2")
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
	testenv.QuickPart(t, "sql")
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
	_, err = c.c.Rebuilds.Rebuild(t.Context(), "views", api.RebuildRequest{ID: "1", Tables: []string{"v0"}})
	rig.Check(t, err)
	c.become("1,31 2,30 3,40")
}

// The aggregate computes that expression, but its state is not to blame.
func TestAFailingExpressionOverGroupsIsCorrected(t *testing.T) {
	testenv.QuickPart(t, "sql")
	t.Parallel()
	const query = "SELECT k, 60 DIV (sum(x) - %d) AS q FROM e WHERE k > 0 GROUP BY k"
	c := newContinuing(t, numberedViews(fmt.Sprintf(query, 31)))
	c.become("1,-60 2,-60")
	c.expire()
	c.send(1)
	testenv.Eventually(t, "the job to fail", func() bool {
		_, _ = c.c.Jobs.Checkpoint(t.Context(), c.c.Jobs.Last("views").ID, false)
		return len(c.c.Jobs.Last("views").Failures) > 0
	})
	if reason := c.c.Jobs.Last("views").Failures[0].Reason; !strings.Contains(reason, "by zero") {
		t.Errorf("the job fails with %q", reason)
	}
	if change := c.change(numberedViews(fmt.Sprintf(query, 20)))[0]; change.Way != api.WayDerive {
		t.Errorf("the correction is %+v", change)
	}
	c.become("1,5 2,6 3,3")
}

// Groups that expire while the job is down still hand over the ids of their rows.
func TestExpiredGroupsHandOverTheirRows(t *testing.T) {
	testenv.QuickPart(t, "sql")
	t.Parallel()
	const ttl, groups = "SET 'table.exec.state.ttl' = '1 s';", " FROM e WHERE id IN (1, 3, 5, 7) GROUP BY k"
	c := newContinuing(t, ttl+numberedViews("SELECT k, max(y) + 1 AS m"+groups))
	c.become("1,2 2,4")
	c.expire()
	_, err := c.c.Jobs.Stop(t.Context(), c.running(), false)
	rig.Check(t, err)
	rig.Check(t, clock.Sleep(t.Context(), clock.Wall(), time.Second))
	r := c.request(ttl + numberedViews("SELECT k, max(y) + 1 AS m, max(id) AS i"+groups))
	r.SkipState, r.Parallelism = true, 3
	_, err = c.c.Run(t.Context(), r)
	rig.Check(t, err)
	c.send(1)
	c.become("1,6,5 2,4,-")
	c.restart()
	c.send(2)
	c.become("1,8,7 2,4,-")
}
