package projects

import (
	"errors"
	"fmt"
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
	s.opts.Clock = clock.NewFake(noon.Add(silenceLimit + time.Second))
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
	for revision := int64(3); revision <= keptRevisions+1; revision++ {
		putState(t, s, revision, api.Applied)
		_, err := objstore.ReadAll(ctx, objects, reportKey("shop", 1))
		if errors.Is(err, objstore.ErrNotFound) != (revision > keptRevisions) {
			t.Fatalf("at revision %d, reading the first plan gives %v", revision, err)
		}
	}
}
