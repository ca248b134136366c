package sqljob

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/project/change"
)

func TestRebuildingAViewWhoseQueryHasNotChanged(t *testing.T) {
	j := compile(t, tables+totals+counts+copies)
	for _, c := range []struct {
		id    string
		views []string
		want  string
	}{
		{"a", []string{"counts"}, "rebuilt aggregate@1 counts@1 orders@1; retired aggregate counts"},
		{"b", []string{"counts"}, "rebuilt aggregate@2 counts@2 orders@2; retired aggregate@1 counts@1 orders@1"},
		{"c", []string{"counts", "totals"}, "rebuilt aggregate@3 aggregate@4 counts@3 join@4 orders@3 orders@4 totals@4 users@4; retired aggregate aggregate@2 counts@2 join orders@2 totals users"},
	} {
		u, err := j.Rebuild(j, c.id, c.views, change.Facts{})
		if got := summary(u.Fates); err != nil || got != c.want || len(u.Replaced) != len(c.views) {
			t.Fatalf("%s: got %q, %v, %v\nwant %q", c.id, got, u.Replaced, err, c.want)
		}
		graphOf(t, u.Job)
		if j, err = u.Job.Published(); err != nil {
			t.Fatal(err)
		}
		for _, name := range stateOf(j, "counts") {
			if !slices.ContainsFunc(u.Fates, func(f change.Fate) bool { return f.Node == name && f.Fate == change.Rebuilt }) {
				t.Errorf("%s: the published view has the old node %s", c.id, name)
			}
		}
		for _, previous := range []*Job{u.Job, j} {
			if again, err := compile(t, j.SQL).Rebuild(previous, c.id, c.views, change.Facts{}); err != nil || again.Job != previous {
				t.Errorf("%s: the same rebuild starts again: %v, %v", c.id, again.Fates, err)
			}
		}
	}
	if _, err := j.Rebuild(j, "d", []string{"copies"}, change.Facts{}); err == nil ||
		!strings.Contains(err.Error(), "write all rows again") {
		t.Errorf("rebuilding an INSERT: %v", err)
	}
}

func TestMergedSourcesSurviveUpgradesAndRestores(t *testing.T) {
	must := func(j *Job, err error) *Job {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return j
	}
	after := func(previous *Job, text string) *Job {
		u, err := compile(t, tables+text).After(previous, true)
		return must(must(u.Job, err).Published())
	}
	j := after(compile(t, tables+totals), totals+counts)
	j = must(j.Merged(j.Mergeable()))
	built, err := j.Build(nil)
	must(nil, err)
	for name, j := range map[string]*Job{
		"merged":                          j,
		"edited":                          after(j, totals+counts+"-- edited"),
		"without the first reader's view": after(j, counts),
		"restored":                        must(compile(t, tables+totals+counts).Restoring(new(built.Graph()), false)),
	} {
		built, err := j.Build(nil)
		must(nil, err)
		if g := built.Graph(); g.Operator("orders") == nil || g.Operator("orders@1") != nil || j.Mergeable() != nil {
			t.Errorf("%s:\n%s", name, j.running().Explain())
		}
	}
}

func TestCheckpointsBetweenFailuresAreNoRecovery(t *testing.T) {
	for _, c := range []struct {
		reason string
		ran    time.Duration
		want   int
	}{{`operator "a": 1 / 0`, time.Second, 3}, {`operator "a": 1 / 0`, time.Hour, 0}, {"a node is lost", time.Second, 0}} {
		var count FailureCount
		j := model.Info{Pack: "p", Reason: c.reason, Epochs: make([]model.EpochRecord, 1)}
		j.Failures, j.Checkpoints = make([]model.Failure, 1), []model.CheckpointStat{{Started: time.Time{}.Add(c.ran)}}
		for ; j.Restarts < 3; j.Restarts++ {
			count.Observe(&j)
			j.Epochs[0].Epoch++
		}
		if got := count.Observe(&j); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
