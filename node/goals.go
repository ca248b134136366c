package node

import (
	"context"
	"maps"

	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/project/freshness"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
)

// followGoals sets the checkpoint interval of an SQL job, whose request names none, from the freshness goals of its
// views. An upgrade that leaves the goals alone keeps the interval, which a project or a user may have chosen.
func (j sqlJobs) followGoals(ctx context.Context, s *jobmanager.Submission, next *sqljob.Job) error {
	interval := &s.Options.Checkpoint.Interval
	live := j.c.Jobs.Live(s.Pipeline)
	if live != nil {
		previous, err := j.open(ctx, live.PackHash) // succeed decides whether the job can do without it
		if err != nil || previous != nil && maps.Equal(previous.Freshness, next.Freshness) {
			return nil
		}
		if previous != nil {
			*interval = j.c.opts.CheckpointInterval
		}
	}
	if next.Freshness == nil {
		return nil
	}
	outputs, err := lineage.OfJob(next, nil)
	choices, _ := freshness.Solve([]freshness.Job{{Outputs: outputs}})
	if choices != nil {
		*interval = choices[0].Interval
	}
	return err
}
