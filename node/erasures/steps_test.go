package erasures

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/datasets"
)

// A step is repeated after an error that may pass, but not after one that needs a user.
func TestRetryStep(t *testing.T) {
	passing, blocked := errors.New("declined"), blockedBy("start the job")
	for _, tt := range []struct {
		results []error
		calls   int
	}{
		{[]error{passing, nil, passing}, 2},
		{[]error{passing, blocked, nil}, 2},
		{[]error{passing, passing, passing, nil}, 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			calls := 0
			err := retryStep(t.Context(), 3, func() error {
				calls++
				return tt.results[calls-1]
			})
			if calls != tt.calls || !errors.Is(err, tt.results[tt.calls-1]) {
				t.Errorf("%v: got %v after %d calls, want %d calls", tt.results, err, calls, tt.calls)
			}
		})
	}
}

// unusedJobs gives the embedded interface a name that its method Jobs does not have.
type unusedJobs = Jobs

// publishingJob is a running job whose plan no longer has the old query of g.rebuilt. Each checkpoint gives that view's
// sink the next of some results. The job's other view never commits.
type publishingJob struct {
	unusedJobs
	info    jobmanager.Info
	results []string
}

func newPublishingJob(results ...string) *publishingJob {
	j := &publishingJob{results: results}
	j.info.Sinks = map[dataflow.OperatorID]string{}
	for _, name := range []string{"g.rebuilt", "g.other"} {
		j.info.Plan.Graph.Operators = append(j.info.Plan.Graph.Operators, dataflow.Operator{
			Name: dataflow.OperatorID(name), Kind: dataflow.KindSink,
			Connector: &dataflow.Connector{Kind: view.Kind, Options: map[string]string{view.TableOption: name}},
		})
	}
	return j
}

func (j *publishingJob) Job(string) (jobmanager.Info, error) { return j.info, nil }
func (j *publishingJob) Last(dataflow.Pipeline) *fsm.Job     { return &fsm.Job{Phase: fsm.Running} }
func (j *publishingJob) Drained(dataflow.Pipeline) bool      { return false }

func (j *publishingJob) Checkpoint(context.Context, dataflow.JobID, bool) (checkpoint.Ref, error) {
	j.info.Sinks["g.rebuilt"], j.results = j.results[0], j.results[1:]
	return checkpoint.Ref{}, nil
}

// The next step may rebuild a reader of the view's appends, which must start from the new rows.
func TestRebuildStepWaitsForCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		job := newPublishingJob(progress.Staged, progress.AwaitsWatermark, "version 3", "version 4")
		var x erasureSteps
		x.Options = &Options{Jobs: job, Datasets: &datasets.Resolver{Root: "/lake"}}
		err := x.awaitRebuild(t.Context(), "views", []string{"g.rebuilt"}, false)
		if got := job.info.Sinks["g.rebuilt"]; err != nil || got != "version 3" {
			t.Errorf("the step ends with %v when the view's last commit is %q, want version 3", err, got)
		}
	})
}
