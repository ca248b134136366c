package node_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/tally"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/findings"
	"github.com/weirstream/weir/node/steps"
	"github.com/weirstream/weir/project/lineage"
)

// A findingsTest is the leader's service for findings, with the job clean of the project shop, and its store.
type findingsTest struct {
	objstore.Store
	t       *testing.T
	clock   *clock.Fake
	project *api.Project
	service *findings.Service
	windows []jobmanager.Window
	writes  int
	down    bool
}

func newFindingsTest(t *testing.T) *findingsTest {
	r := &findingsTest{t: t, clock: clock.NewFake(noon), project: shop()}
	r.Store = objstore.NewMem(r.clock.Now)
	r.elect()
	return r
}

func (r *findingsTest) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	if r.down {
		return errors.New("the store is down")
	}
	r.writes++
	return r.Store.Put(ctx, key, body, size)
}

func (r *findingsTest) Job(string) (jobmanager.Info, error) {
	graph := dataflow.Graph{Operators: []dataflow.Operator{{Name: "silver", Kind: dataflow.KindSink}}}
	return jobmanager.Info{Pipeline: "clean", Phase: fsm.Running, Plan: dataflow.Plan{Graph: graph}}, nil
}

func (r *findingsTest) TakeWindows() (all []jobmanager.Window) {
	all, r.windows = r.windows, nil
	return all
}

// elect replaces the leader without warning.
func (r *findingsTest) elect() {
	outline := &steps.Outline{Datasets: map[dataflow.OperatorID][]api.Dataset{"silver": {lineage.Table("silver")}}}
	r.service = findings.New(findings.Options{
		Jobs: r, Objects: r, Clock: r.clock, Log: slog.New(slog.DiscardHandler), Leads: func() error { return nil },
		Projects: func(context.Context) ([]*api.Project, error) { return []*api.Project{r.project}, nil },
		Outline:  func(context.Context, *jobmanager.Info) *steps.Outline { return outline },
	})
	r.run(1, 0, 0)
}

// run lets some minutes pass, in each of which the job writes some rows.
func (r *findingsTest) run(minutes int, rows, nulls int64) {
	for range minutes {
		r.clock.Advance(time.Minute)
		counts := map[string]int64{tally.Rows: rows, tally.Nulls + "net": nulls, "polls_total": 1}
		counted := map[dataflow.OperatorID]*jobmanager.Counted{"silver": {In: rows, Counts: counts}}
		r.windows = []jobmanager.Window{{Operators: counted}}
		for range 2 { // the first reads the store for a new leader, and the second stores what Step has found
			if err := r.service.Save(r.t.Context()); err != nil && !r.down {
				r.t.Fatal(err)
			}
			r.service.Step(r.t.Context())
		}
	}
}

// finds checks the ids of the open findings, and returns them.
func (r *findingsTest) finds(want string) []api.Problem {
	r.t.Helper()
	all := r.service.Findings(r.project)
	var ids []string
	for _, p := range all {
		ids = append(ids, string(p.Kind)+"/"+p.ID)
	}
	if got := strings.Join(ids, " "); got != want {
		r.t.Fatalf("the findings are %q, want %q", got, want)
	}
	return all
}

func TestAnIdleJobStoresNoBaselines(t *testing.T) {
	r := newFindingsTest(t)
	r.run(60, 100, 0)
	r.run(10, 0, 0)
	if r.writes < 5 || r.writes > 7 {
		t.Errorf("a busy hour has %d writes, want one in ten minutes", r.writes)
	}
	r.writes = 0
	r.run(2*24*60, 0, 0)
	r.elect()
	if r.run(60, 0, 0); r.writes != 0 {
		t.Errorf("two idle days have %d writes", r.writes)
	}
}

func TestFindingsOutliveTheirLeader(t *testing.T) {
	r := newFindingsTest(t)
	r.run(60, 100, 0)
	applied := *r.project
	applied.Revision, applied.At = 7, r.clock.Now()
	r.project, r.down = &applied, true
	r.run(9, 100, 50)
	if cause := r.finds("nulls/silver/net")[0].Cause; !strings.Contains(cause, "Likely cause: revision 7") {
		t.Errorf("the cause is %q", cause)
	}
	r.down = false
	r.run(1, 0, 0)
	r.elect()
	r.finds("nulls/silver/net")
	if err := r.service.Accept(t.Context(), r.project, "shop/nulls/silver/net"); err != nil {
		t.Fatal(err)
	}
	r.elect()
	r.run(20, 100, 50)
	r.finds("")
	r.run(10, 100, 100)
	r.finds("nulls/silver/net")

	// The negative control: with a damaged object, the next leader starts from scratch.
	const key = "health/v1/clean.json.gz"
	if err := objstore.PutBytes(t.Context(), r.Store, key, []byte("damaged")); err != nil {
		t.Fatal(err)
	}
	r.elect()
	r.run(20, 100, 100)
	r.finds("")

	r.project = &api.Project{Name: "shop"}
	r.run(1, 0, 0)
	if _, err := objstore.ReadAll(t.Context(), r.Store, key); !errors.Is(err, objstore.ErrNotFound) {
		t.Errorf("the object of a job that has left its project: %v", err)
	}
}

// Hours in which no leader has watched are not taken for hours without rows.
func TestVolumeIsJudgedOnlyWhileALeaderWatches(t *testing.T) {
	r := newFindingsTest(t)
	r.run(8*24*60, 100, 0)
	if unchecked := r.service.Unchecked(lineage.Table("silver")); unchecked != nil {
		t.Errorf("after a week, this is not checked: %q", unchecked)
	}
	r.clock.Advance(5 * time.Hour)
	r.elect()
	r.run(60, 100, 0)
	r.finds("")
	r.run(4*60, 0, 0)
	r.finds("volume/silver")
}
