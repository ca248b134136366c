package trends

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// A flakyStore fails to list and to write while it is down.
type flakyStore struct {
	objstore.Store
	down   bool
	writes int
}

var errDown = errors.New("the store is down")

func (s *flakyStore) List(ctx context.Context, prefix, after string, limit int) ([]objstore.Info, error) {
	if s.down {
		return nil, errDown
	}
	return s.Store.List(ctx, prefix, after, limit)
}

func (s *flakyStore) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	if s.down {
		return errDown
	}
	s.writes++
	return s.Store.Put(ctx, key, body, size)
}

// A rig has a store, and a job that reads 100 rows between two samples.
type rig struct {
	*testing.T
	store *flakyStore
	job   jobmanager.Info
	log   strings.Builder
}

func withRig(t *testing.T, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		graph := dataflow.Graph{Operators: []dataflow.Operator{{Name: "in", Kind: dataflow.KindSource}}}
		test(&rig{T: t, store: &flakyStore{Store: objstore.NewMem(clock.Wall().Now)}, job: jobmanager.Info{ID: "job-1", Pipeline: "orders", Phase: fsm.Running,
			Plan: dataflow.Plan{Graph: graph}, Operators: []jobmanager.OperatorInfo{{Operator: "in", OutRate: 10, Busy: 0.1}}}})
	})
}

// leader returns the Recorder of a new leader.
func (r *rig) leader(cluster string) *Recorder {
	rec := New(Options{Objects: r.store, Cluster: func() string { return cluster }, Leads: func() error { return nil }, Clock: clock.Wall(), Log: slog.New(slog.NewTextHandler(&r.log, nil))})
	r.save(rec)
	return rec
}

func (r *rig) save(rec *Recorder) {
	if err := rec.Save(r.Context()); err != nil && !r.store.down {
		r.Fatal(err)
	}
}

// run samples and saves as a leader does. Without a Recorder, only the time passes.
func (r *rig) run(rec *Recorder, length time.Duration) {
	for n := 1; n <= int(length/Interval); n++ {
		_ = clock.Sleep(r.Context(), clock.Wall(), Interval) // it ends early only with the test
		if !r.job.Idle() {
			r.job.Operators[0].Out += 100
		}
		if rec == nil {
			continue
		}
		if rec.Sample([]jobmanager.Info{r.job}); n%6 == 0 {
			r.save(rec)
		}
	}
}

// of returns the recorded points only.
func (r *rig) of(rec *Recorder, length time.Duration) api.Trends {
	return rec.Of(&jobmanager.Info{Pipeline: "orders", Phase: fsm.Canceled}, length)
}

func (r *rig) keys() (all []string) {
	for info := range objstore.All(r.Context(), r.store, "", "") {
		all = append(all, info.Key)
	}
	return all
}

// runs describes a series by its runs of equal values.
func runs(values []*float64) string {
	var all []string
	text := func(v *float64) string {
		if v == nil {
			return "-"
		}
		return fmt.Sprint(*v)
	}
	for i, n := 0, 1; i < len(values); i, n = i+1, n+1 {
		if i+1 == len(values) || text(values[i+1]) != text(values[i]) {
			all, n = append(all, fmt.Sprintf("%d×%s", n, text(values[i]))), 0
		}
	}
	return strings.Join(all, " ")
}

func TestADayOfPointsOutlivesItsLeaderInFewObjects(t *testing.T) {
	withRig(t, func(r *rig) {
		first := r.leader("a")
		r.run(first, 16*time.Hour)
		r.job.Restarts += 2
		r.run(first, 10*time.Hour+30*time.Minute)
		second := r.leader("a")
		for _, length := range []time.Duration{time.Minute, 2 * time.Hour, 24 * time.Hour} {
			if got, want := r.of(second, length), r.of(first, length); !reflect.DeepEqual(got, want) {
				t.Errorf("the next leader has %s for %v, and the first %s", runs(got.RowsIn), length, runs(want.RowsIn))
			}
		}
		day := r.of(second, 24*time.Hour)
		if got := fmt.Sprint(day.Step, ": ", runs(day.RowsIn), ", ", runs(day.Load), ", ", runs(day.Lag), ", ", runs(day.Restarts)); got != "120: 720×10, 720×0.1, 720×-, 404×0 1×2 315×0" {
			t.Errorf("the day has %s", got)
		}
		if n := len(r.keys()); n > 27 || r.store.writes > 27*70 {
			t.Errorf("there are %d objects after %d writes", n, r.store.writes)
		}
	})
}

func TestIdleJobsAreWrittenOnceForEachSpan(t *testing.T) {
	withRig(t, func(r *rig) {
		r.job.IdleAsOf, r.job.Operators[0].OutRate = clock.Wall().Now(), 0
		rec := r.leader("a")
		r.run(rec, 35*time.Minute)
		if r.store.writes != 3 {
			t.Errorf("%d writes in 35 minutes, want 3", r.store.writes)
		}
		if err := rec.Flush(r.Context()); err != nil {
			r.Fatal(err)
		}
		if got := runs(r.of(r.leader("a"), 35*time.Minute).RowsIn); got != "210×0" {
			t.Errorf("the next leader has %s", got)
		}
	})
}

func TestAKilledLeaderLosesAtMostAMinute(t *testing.T) {
	withRig(t, func(r *rig) {
		r.run(r.leader("a"), 2*time.Minute+50*time.Second)
		next := r.leader("a")
		r.run(next, time.Minute)
		if got := runs(r.of(r.leader("a"), 5*time.Minute).RowsIn); got != "7×- 12×10 5×- 6×10" {
			t.Errorf("got %s", got)
		}
	})
}

func TestALeaderThatCannotReadReplacesNothing(t *testing.T) {
	withRig(t, func(r *rig) {
		r.run(r.leader("a"), 2*time.Minute)
		r.store.down = true
		next := r.leader("a")
		r.run(next, 2*time.Minute)
		if got := runs(r.of(next, 5*time.Minute).RowsIn); got != "18×- 12×10" {
			t.Errorf("while the store is down: %s", got)
		}
		r.store.down = false
		r.run(next, time.Minute)
		if got := runs(r.of(r.leader("a"), 5*time.Minute).RowsIn); got != "30×10" {
			t.Errorf("afterwards: %s", got)
		}
	})
}

func TestPointsOfALongStoppedClusterBecomeCoarse(t *testing.T) {
	withRig(t, func(r *rig) {
		r.run(r.leader("a"), 10*time.Minute)
		r.run(nil, 5*time.Hour)
		r.leader("a")
		if got := runs(r.of(r.leader("a"), 24*time.Hour).RowsIn); got != "564×- 6×10 150×-" || len(r.keys()) != 1 {
			t.Errorf("got %s in %v", got, r.keys())
		}
	})
}

func TestObjectsOfOthersAreIgnoredUntilTheyAreOld(t *testing.T) {
	withRig(t, func(r *rig) {
		r.run(r.leader("a"), time.Minute)
		own := strings.Replace(r.keys()[0], "/a/", "/b/", 1)
		newer := strings.Replace(own, "v1", "v2", 1)
		for _, key := range []string{own, newer} {
			if err := objstore.PutBytes(t.Context(), r.store, key, []byte("no trends")); err != nil {
				t.Fatal(err)
			}
		}
		b := r.leader("b")
		if got := runs(r.of(b, time.Minute).RowsIn); got != "6×-" || strings.Count(r.log.String(), "is damaged") != 1 || !slices.Contains(r.keys(), newer) {
			t.Errorf("got %s in %v, and the log has %s", got, r.keys(), &r.log)
		}
		r.run(nil, abandonedAfter+time.Minute)
		if r.save(b); len(r.keys()) > 0 {
			t.Errorf("%v stay", r.keys())
		}
	})
}

func TestANewJobHasAPointAtOnceAndPipelinesAreBounded(t *testing.T) {
	withRig(t, func(r *rig) {
		rec := r.leader("a")
		if got := runs(rec.Of(&r.job, time.Minute).RowsIn); got != "5×- 1×10" {
			t.Errorf("got %s", got)
		}
		for i := range maxPipelines {
			rec.Add(dataflow.Pipeline(fmt.Sprint(i)), NewPoint(clock.Wall().Now().Add(-time.Hour)))
		}
		if r.run(rec, Interval); len(rec.pipelines) != maxPipelines || rec.pipelines["orders"] == nil {
			t.Errorf("there are %d pipelines", len(rec.pipelines))
		}
	})
}
