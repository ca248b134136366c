package projects

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
)

// putState stores a revision of the project shop for the token ci.
func putState(t *testing.T, s *Store, revision int64, state api.ApplyState) {
	t.Helper()
	p := record("shop", revision-1, "a")
	p.State, p.By = state, "ci"
	put(t, s, p, revision)
}

func reportOf(state api.StepState, final bool) api.DeploymentReport {
	return api.DeploymentReport{Final: final, Steps: []api.DeploymentStep{{Name: "a", State: state, Error: "a row"}}}
}

func report(t *testing.T, s *Store, revision int64, state api.StepState, final bool) {
	t.Helper()
	if err := s.Deployments.Report(t.Context(), "shop", revision, "ci", reportOf(state, final)); err != nil {
		t.Fatal(err)
	}
}

func TestDeploymentsFollowRecordsAndReports(t *testing.T) {
	objects := newMem()
	s := leader(objects)
	want := func(want string) {
		t.Helper()
		all, err := s.Deployments.List(t.Context(), "shop")
		var got []string
		for _, d := range all {
			got = append(got, fmt.Sprintf("%d-%d %s %d/%d", d.First.Revision, d.Last.Revision, d.State, d.Done, d.Steps))
		}
		if want += "1-2 applied 0/0"; err != nil || strings.Join(got, ", ") != want {
			t.Errorf("got %q, %v; want %s", got, err, want)
		}
	}
	putState(t, s, 1, api.Applying) // an earlier release, which does not report
	putState(t, s, 2, api.Applied)
	putState(t, s, 3, api.Applied) // a rebuild
	putState(t, s, 4, api.Applying)
	want("4-4 applying 0/0, ")
	report(t, s, 4, api.StepRunning, false)
	putState(t, s, 5, api.Applying)
	want("4-5 applying 0/1, ")
	s.opts.Clock = clock.NewFake(noon.Add(reportTimeout + time.Second))
	want("4-5 interrupted 0/1, ")
	report(t, s, 4, api.StepRunning, false)
	want("4-5 applying 0/1, ")

	putState(t, s, 6, api.Applying) // the same files again
	report(t, s, 6, api.StepDone, true)
	report(t, s, 6, api.StepPending, false) // it arrives late
	want("6-6 interrupted 1/1, 4-5 interrupted 0/1, ")
	putState(t, s, 7, api.Applied)
	s = leader(objects)
	want("6-7 applied 1/1, 4-5 interrupted 0/1, ")
}

func TestDeploymentReportsAreCheckedAndPruned(t *testing.T) {
	objects, ctx := newMem(), t.Context()
	s := leader(objects)
	putState(t, s, 1, api.Applying)
	putState(t, s, 2, api.ApplyFailed)
	for _, c := range []struct {
		project, by string
		revision    int64
		state       api.StepState
		want        api.Code
	}{
		{"shop", "other", 1, api.StepDone, api.Forbidden},
		{"shop", "ci", 1, "almost", api.InvalidRequest},
		{"shop", "ci", 2, api.StepDone, api.NotFound},
		{"shop", "ci", 3, api.StepDone, api.NotFound},
		{"a/b", "ci", 1, api.StepDone, api.NotFound},
	} {
		if err := s.Deployments.Report(ctx, c.project, c.revision, c.by, reportOf(c.state, true)); !errors.Is(err, c.want) {
			t.Errorf("%v: got %v", c, err)
		}
	}
	report(t, s, 1, api.StepFailed, true)
	for _, want := range []string{"a row", ""} { // the error is not in the store
		d, err := s.Deployments.Get(ctx, "shop", 2)
		if err != nil || d.Failed != 1 || d.Report.Steps[0].Error != want {
			t.Errorf("got %+v, %v; want the error %q", d.Report, err, want)
		}
		s.Deployments.ForgetErrors()
	}
	if err := objects.Delete(ctx, keyOf("shop", 1)); err != nil { // as an earlier release prunes
		t.Fatal(err)
	}
	for revision := int64(3); revision <= keptRevisions+1; revision++ {
		putState(t, s, revision, api.Applied)
		_, err := objstore.ReadAll(ctx, objects, reportKey("shop", 1))
		if errors.Is(err, objstore.ErrNotFound) != (revision > keptRevisions) {
			t.Fatalf("at revision %d, reading the first plan gives %v", revision, err)
		}
	}
}

func TestLargePlansAreCut(t *testing.T) {
	s, ctx, long := leader(newMem()), t.Context(), strings.Repeat("x", maxReportBytes)
	putState(t, s, 1, api.Applying)
	r := reportOf(api.StepDone, false)
	r.Steps[0].Datasets = []api.OutputChange{{Why: long}}
	if err := s.Deployments.Report(ctx, "shop", 1, "ci", r); err != nil {
		t.Fatal(err)
	}
	d, err := s.Deployments.Get(ctx, "shop", 1)
	if err != nil || d.Done != 1 || d.Report.Steps[0].Datasets != nil || len(d.Report.Warnings) != 1 {
		t.Errorf("got %.80v, %v; want the step without its datasets, and a warning", d.Report, err)
	}
	r.Warnings = []string{long}
	if err := s.Deployments.Report(ctx, "shop", 1, "ci", r); !errors.Is(err, api.InvalidRequest) {
		t.Errorf("a plan that cannot be cut gives %v", err)
	}
}

// The file has every stored field of version 1. Never change it: users have such objects.
func TestPlanVersion1IsFrozen(t *testing.T) {
	objects, ctx := newMem(), t.Context()
	s := leader(objects)
	putState(t, s, 1, api.Applying)
	text, err := os.ReadFile("testdata/plan-v1.json")
	var want bytes.Buffer
	const key = "project-plans/shop/00000000000000000001.json"
	if err := errors.Join(err, json.Compact(&want, text), objstore.PutBytes(ctx, objects, key, text)); err != nil {
		t.Fatal(err)
	}
	d, err := s.Deployments.Get(ctx, "shop", 1)
	if err != nil || d.Steps != 4 || d.Done != 1 || d.Failed != 1 {
		t.Fatalf("got %+v, %v", d, err)
	}
	got, err := storedReport{1, time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC), *d.Report}.encode()
	if err != nil || string(got) != want.String() {
		t.Errorf("got %s, %v; want %s", got, err, &want)
	}
}
