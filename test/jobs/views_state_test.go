package jobs

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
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
