package ledger

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/viewaudit"
)

var (
	passed = model.AuditCheck{Outcome: model.AuditPassed}
	failed = model.AuditCheck{Outcome: model.AuditFailed}
)

// A world plays the leader and the processes of one project.
type world struct {
	ledger *Ledger
	now    time.Time
	budget float64
	views  []View
	audit  func(View, viewaudit.Range) Report
}

func newWorld(budget float64, views int) *world {
	w := &world{now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), budget: budget}
	w.ledger = &Ledger{Ended: w.now}
	for i := range views {
		w.views = append(w.views, View{Name: fmt.Sprint("v", i), Code: "a"})
	}
	w.answer(passed, passed, "first")
	return w
}

// answer makes every audit end at once with these outcomes.
func (w *world) answer(rows, state model.AuditCheck, build string) {
	w.audit = func(v View, keys viewaudit.Range) Report {
		keys.Size = viewaudit.Buckets
		return Report{Rows: viewaudit.Result{AuditCheck: rows, Build: build, Version: v.Version, Keys: keys}, State: state}
	}
}

// run lets time pass, and returns the number of audits and the time that they took.
func (w *world) run(d time.Duration) (audits int, busy time.Duration) {
	for end := w.now.Add(d); w.now.Before(end); w.now = w.now.Add(10 * time.Second) {
		if w.ledger.Rests(w.budget, w.now) {
			continue
		}
		if v, keys, found := w.ledger.Next(w.views, w.now, 1000); found {
			r := w.audit(v, keys)
			w.ledger = w.ledger.After(w.views, v, r, w.now, w.now.Add(r.Took))
			w.now, audits, busy = w.now.Add(r.Took), audits+1, busy+r.Took
		}
	}
	return audits, busy
}

func TestIdleViewsAreAuditedOnce(t *testing.T) {
	w := newWorld(0.01, 100)
	if n, _ := w.run(24 * time.Hour); n != 100 {
		t.Errorf("%d audits of 100 idle views", n)
	}
	w.views[7].Version++
	w.views[8].Code = "b"
	w.views[9].Version = -1 // as a new leader has it for a stopped job
	if n, _ := w.run(24 * time.Hour); n != 2 {
		t.Errorf("%d audits after two views have changed", n)
	}
}

func TestRangesCoverAllKeysWithinTheBudget(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		w := newWorld([]float64{0.01, 0.1, 1}[seed%3], 3)
		fixed, whole := time.Duration(rng.IntN(20))*time.Second, time.Duration(1+rng.IntN(1200))*time.Second
		changing, seen, longest := seed%2 == 0, map[string]map[int]bool{"v0": {}, "v1": {}, "v2": {}}, time.Duration(0)
		w.audit = func(v View, keys viewaudit.Range) Report {
			for i := range keys.Size {
				seen[v.Name][(keys.From+i)%viewaudit.Buckets] = true
			}
			for i := 0; changing && i < len(w.views); i++ {
				w.views[i].Version++
			}
			scaled := whole * time.Duration(keys.Size) / viewaudit.Buckets
			longest = max(longest, fixed+scaled)
			rows := viewaudit.Result{AuditCheck: passed, Version: v.Version, Keys: keys, Scaled: scaled}
			return Report{Rows: rows, State: passed, Took: fixed + scaled}
		}
		const span = 8 * 24 * time.Hour
		_, busy := w.run(span)
		if busy-longest > time.Duration(float64(span)*w.budget) || longest > fixed+max(aimedTime, whole/16) {
			t.Errorf("seed %d: audits of up to %v took %v of %v, with a budget of %v", seed, longest, busy, span, w.budget)
		}
		for name, buckets := range seen {
			if len(buckets) != viewaudit.Buckets || !changing && w.ledger.Views[name].Covered != 1 {
				t.Errorf("seed %d: %d buckets of %s were compared: %+v", seed, len(buckets), name, w.ledger.Views[name])
			}
		}
		if n, _ := w.run(24 * time.Hour); (n > 0) != changing {
			t.Errorf("seed %d: %d more audits", seed, n)
		}
	}
}

func TestWhatWasNotCheckedIsRetriedLessAndLess(t *testing.T) {
	w := newWorld(1, 1)
	w.answer(model.NotChecked("the topic is gone"), passed, "first")
	if n, _ := w.run(30 * 24 * time.Hour); n < 10 || n > 20 {
		t.Errorf("%d audits in a month", n)
	}
	if e := w.ledger.Views["v0"]; e.Share != 0 || e.Covered != 0 {
		t.Errorf("it counts as compared: %+v", e)
	}
	never := model.AuditCheck{Outcome: model.AuditNotChecked, Unsupported: true}
	w.answer(never, never, "first")
	for _, want := range []int{1, 0} {
		w.views[0].Version++
		if n, _ := w.run(time.Hour); n != want {
			t.Errorf("%d audits of a view that nothing can check, want %d", n, want)
		}
	}
}

func TestOnlyAPassOrARebuildEndsADifference(t *testing.T) {
	w, unknown := newWorld(1, 1), model.NotChecked("the store is down")
	for i, step := range []struct {
		rows, state model.AuditCheck
		build       string
		fails       bool
	}{
		{failed, passed, "first", true}, {unknown, unknown, "", true}, {unknown, passed, "first", true},
		{passed, passed, "first", false},
		{passed, failed, "first", true}, {passed, unknown, "first", true}, {unknown, unknown, "second", false},
	} {
		w.answer(step.rows, step.state, step.build)
		w.views[0].Version++
		w.run(10 * time.Second)
		if e := w.ledger.Views["v0"]; e.Failed() != step.fails || e.FailedAt.IsZero() == step.fails {
			t.Errorf("after step %d: %+v", i, e)
		}
	}
}
