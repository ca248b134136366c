package queries

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/datasets"
)

// fakeJobs is a job manager with at most one job.
type fakeJobs struct {
	unusedJobs
	last          *fsm.Job
	drained, lost bool
}

func (f fakeJobs) Last(dataflow.Pipeline) *fsm.Job        { return f.last }
func (f fakeJobs) Drained(dataflow.Pipeline) bool         { return f.drained }
func (f fakeJobs) LostCheckpoints(dataflow.Pipeline) bool { return f.lost }
func (fakeJobs) Outdated(dataflow.Pipeline) bool          { return false }

func (f fakeJobs) Live(dataflow.Pipeline) *fsm.Job {
	if f.last == nil || f.last.Phase.Terminal() {
		return nil
	}
	return f.last
}

// plannerOf returns a Planner whose only task manager, old, knows the protocol up to a version.
func plannerOf(jobs fakeJobs, connectors ...spec.Spec) *Planner {
	registry, secrets := spec.NewRegistry(connectors...), secret.New("")
	return NewPlanner(Options{
		Jobs: jobs, Secrets: secrets, CheckpointInterval: 7 * time.Second,
		Datasets: &datasets.Resolver{
			Root: "/lake", Secrets: secrets, Connectors: func() *spec.Registry { return registry },
			Revealed: func(own map[string]string) (map[string]string, error) { return own, nil },
		},
	})
}

func TestWhyStateless(t *testing.T) {
	for want, jobs := range map[string]fakeJobs{
		"":                                {last: &fsm.Job{Phase: fsm.Running}, lost: true},
		"it was drained":                  {last: &fsm.Job{Phase: fsm.Finished}, drained: true},
		"its last checkpoint was deleted": {last: &fsm.Job{Phase: fsm.Canceled}, lost: true},
	} {
		if got, _, _ := strings.Cut(plannerOf(jobs).WhyStateless("p"), ","); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// unusedJobs supplies the methods that a test does not call. A field named Jobs would hide the method Jobs.
type unusedJobs = Jobs
