package queries

import (
	"context"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/builtin/registry"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/sqljob"
)

// runningPlan has the plan of the live job.
type runningPlan struct {
	plans
	job *sqljob.Job
}

func (r runningPlan) Open(context.Context, string) (*sqljob.Job, error) { return r.job, nil }

func jobWithGoal(t *testing.T, clause string) *sqljob.Job {
	t.Helper()
	text := "CREATE TABLE t (n BIGINT) WITH ('connector' = 'datagen'); " +
		"CREATE MATERIALIZED VIEW silver.v " + clause + " AS SELECT n FROM t"
	job, err := sqljob.Compile(t.Context(), "shop.sql", []byte(text), sqljob.Options{
		Connectors: registry.New(nil, spec.Spec{}), Lake: func(context.Context) (string, error) { return t.TempDir(), nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	return job
}

// The checkpoint interval follows a goal that is new or has changed. Otherwise the one that a user chose stays.
func TestIntervalFollowsGoals(t *testing.T) {
	const chosen, byDefault = 3 * time.Second, 7 * time.Second
	live := fakeJobs{last: &fsm.Job{Phase: fsm.Running}}
	for _, tt := range []struct {
		before, after string
		want          time.Duration
	}{
		{"", "", chosen},
		{"", "TARGET_LAG = '1 minute'", 54 * time.Second},
		{"TARGET_LAG = '1 minute'", "TARGET_LAG = '20 seconds'", 18 * time.Second},
		{"TARGET_LAG = '30 seconds'", "FRESHNESS = INTERVAL '30' SECOND", chosen},
		{"TARGET_LAG = '30 seconds'", "", byDefault},
	} {
		tuner := tuner{plans: runningPlan{job: jobWithGoal(t, tt.before)}, live: live.Live, defaultInterval: byDefault}
		var s jobmanager.Submission
		s.Options.Checkpoint.Interval = chosen
		err := tuner.applyFreshnessGoals(t.Context(), &s, jobWithGoal(t, tt.after))
		if got := s.Options.Checkpoint.Interval; err != nil || got != tt.want {
			t.Errorf("from %q to %q: got %v, %v; want %v", tt.before, tt.after, got, err, tt.want)
		}
	}
}
