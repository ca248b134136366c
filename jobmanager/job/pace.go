package job

import (
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file has the events that move a job's next periodic checkpoint. A job that reads a table checkpoints as soon as
// it has read that table's new commit, so a change passes a chain of jobs without waiting an interval in each. The
// checkpoint coordinator does the scheduling. These events change only when a checkpoint is taken, not what it holds.

// InputRead says that the job has read new rows of a table, up to its last announced commit.
type InputRead struct {
	Round bool // the rows are read only in the next epoch, whose Targets admit them
}

func (InputRead) event() {}

// Postpone delays the periodic checkpoints of the running attempt. It replaces the previous Postpone.
type Postpone struct{ For time.Duration }

func (Postpone) event() {}

// maxSlack is how late a checkpoint may be if a sink's transactions may expire. See spi.PacedSink.
const maxSlack = 10 * time.Second

func checkpointInterval(j *fsm.Job) time.Duration {
	return j.Options.Checkpoint.WithDefaults().Interval
}

// onInputRead passes the event on with the slack, the time by which each later checkpoint may be postponed to make
// up for an early one.
func (c *checkpoints) onInputRead(ev InputRead) {
	mayExpire := func(op dataflow.Operator) bool {
		return op.Kind == dataflow.KindSink && op.Connector.Kind != checkpoint.ViewKind && op.Connector.Kind != "delta"
	}
	slack := checkpointInterval(c.job) / 4
	if slack > maxSlack && slices.ContainsFunc(c.job.Plan.Graph.Operators, mayExpire) {
		slack = maxSlack
	}
	c.step(checkpoint.InputRead{Slack: slack, Round: ev.Round})
}
