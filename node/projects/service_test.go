package projects

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// runningJobs is a job manager in which every job runs. It notes which ones are held.
type runningJobs struct {
	Jobs
	held map[dataflow.JobID]bool
}

func (runningJobs) Live(p dataflow.Pipeline) *fsm.Job {
	return &fsm.Job{ID: dataflow.JobID(p), Phase: fsm.Running}
}

func (r runningJobs) Hold(_ context.Context, id dataflow.JobID) error {
	r.held[id] = true
	return nil
}

func (r runningJobs) Continue(id dataflow.JobID) { delete(r.held, id) }

// A job that waits for a table is held before the table changes, and is let go only if the change fails.
func TestWhileChanging(t *testing.T) {
	store, p := leader(newMem()), record("shop", 0, "reader", "other")
	p.Waiting = []api.Wait{{Job: "reader", Table: "orders"}, {Job: "other", Table: "people"}}
	put(t, store, p, 1)
	for _, result := range []error{nil, errors.New("refused")} {
		jobs := runningJobs{held: map[dataflow.JobID]bool{}}
		s := NewService(ServiceOptions{Settings: &Settings{Store: store}, Jobs: jobs, SameTable: strings.EqualFold})
		err := s.WhileChanging(t.Context(), []string{"Orders"}, func() error {
			if len(jobs.held) != 1 || !jobs.held["reader"] {
				t.Errorf("%v are held during the change", jobs.held)
			}
			return result
		})
		if !errors.Is(err, result) || jobs.held["reader"] != (result == nil) {
			t.Errorf("after a change with the result %v: got %v, and %v are held", result, err, jobs.held)
		}
	}
}

type noGrants struct{}

func (noGrants) MayRefer(context.Context, ...map[string]string) error { return nil }

func TestProjectDoesNotChangeDuringAnErasure(t *testing.T) {
	store, erasing := leader(newMem()), errors.New("an erasure is running")
	s := NewService(ServiceOptions{
		Settings: &Settings{Store: store, Secrets: secret.New("")}, Access: noGrants{},
		WhileNoErasure: func(_ context.Context, project string, f func() error) error {
			if project == "erasing" {
				return erasing
			}
			return f()
		},
	})
	for name, want := range map[string]error{"idle": nil, "erasing": erasing} {
		_, err := s.PutProject(t.Context(), record(name, 0, "job"))
		_, missing := store.Get(t.Context(), name)
		if !errors.Is(err, want) || (missing == nil) != (want == nil) {
			t.Errorf("%s: got %v, and reading it gives %v", name, err, missing)
		}
	}
}
