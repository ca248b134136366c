package erasures

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/node/datasets"
)

// fakeProjects has projects with identities, one of whose jobs waits for an apply.
type fakeProjects struct{ Projects }

func (fakeProjects) MayErase(context.Context) bool { return true }

func (fakeProjects) WaitsForApply(_ context.Context, p dataflow.Pipeline) bool { return p == "waiting" }

// coordinatorOf returns a Coordinator whose lake has one erasure of the project shop. Its only step erases the state
// of the job orders.
func coordinatorOf(t *testing.T, change func(*erasure.Record)) *Coordinator {
	t.Helper()
	dir := t.TempDir()
	lake := deltalake.NewFolderStore(dir)
	plan := model.Erasure{Project: "shop", Steps: []model.ErasureStep{{Action: model.EraseState, Job: "orders"}}}
	plan.Columns = []model.IdentityColumn{{Identity: "customer", Dataset: "topic:orders", Column: "who"}}
	r, err := erasure.Begin(t.Context(), lake, plan, map[string][]string{"customer": {"anna"}})
	if err == nil {
		change(r)
		err = r.Save(t.Context(), lake)
	}
	if err != nil {
		t.Fatal(err)
	}
	return New(Options{
		Projects: fakeProjects{}, Secrets: secret.New(""),
		Datasets: &datasets.Resolver{Lake: func() (string, error) { return dir, nil }},
	})
}

// An erasure keeps its project from changing while it is active, and its job from running while it edits the state.
func TestWhatAnErasureHolds(t *testing.T) {
	at := time.UnixMicro(9)
	for _, tt := range []struct {
		name                 string
		change               func(*erasure.Record)
		project, job, cancel bool // whether each is refused
	}{
		{"the step has yet to begin", func(*erasure.Record) {}, true, false, false},
		{"the step has begun", func(r *erasure.Record) { r.Steps[0].Began = at }, true, true, true},
		{"it fails in the step", func(r *erasure.Record) { r.Steps[0].Began, r.Error = at, "failed" }, true, true, false},
		{"it is blocked before the step", func(r *erasure.Record) { r.Error = "blocked" }, false, false, false},
		{"it has finished", func(r *erasure.Record) {
			r.Steps[0].Began, r.Steps[0].Done, r.Finished = at, at, at
		}, false, false, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			e, ctx, nothing := coordinatorOf(t, tt.change), t.Context(), func() error { return nil }
			got := []bool{
				errors.Is(e.WhileIdle(ctx, "shop", nothing), api.Conflict),
				errors.Is(e.CheckFree(ctx, "orders"), api.Conflict), e.KeepsSuspended(ctx, "orders"),
				errors.Is(e.CheckCancel(ctx, "orders"), api.Conflict),
			}
			if want := []bool{tt.project, tt.job, tt.job, tt.cancel}; !slices.Equal(got, want) {
				t.Errorf("a change of the project, a run, a resume and a cancel are refused: %v, want %v", got, want)
			}
			if err := errors.Join(e.WhileIdle(ctx, "other", nothing), e.CheckFree(ctx, "other")); err != nil {
				t.Errorf("another project and its job: %v", err)
			}
			if !e.KeepsSuspended(ctx, "waiting") {
				t.Error("a job that waits for an apply is let go")
			}
		})
	}
}

// While the lake cannot be read, a suspended job stays so, because an erasure may hold it. It can still be cancelled.
func TestUnreadableLedgerHoldsJobs(t *testing.T) {
	e, down := coordinatorOf(t, func(*erasure.Record) {}), errors.New("the lake is down")
	e.opts.Datasets.Lake = func() (string, error) { return "", down }
	if !e.KeepsSuspended(t.Context(), "other") || e.CheckCancel(t.Context(), "other") != nil {
		t.Error("the job is let go, or cannot be cancelled")
	}
	if _, noted := e.toRecheck.Load(dataflow.Pipeline("other")); !noted || len(e.wake) != 1 {
		t.Error("nothing will let the job go when the lake is back")
	}
}
