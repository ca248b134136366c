package job

import (
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/progress"
)

// InputRead says that the job has read new rows of a table, up to its last announced commit.
type InputRead struct {
	Round bool // the rows wait for the checkpoint, whose targets let them in
}

func (InputRead) event() {}

// PutOff delays the periodic checkpoints of the running attempt. It replaces the one before.
type PutOff struct{ For time.Duration }

func (PutOff) event() {}

// mostSlack is how late a checkpoint may be if a sink's transactions may expire. See spi.PacedSink.
const mostSlack = 10 * time.Second

// Runs reports whether an attempt is deployed and not stopping.
func (d *Driver) Runs() bool { return d.stage == running }

// Interval returns that of the job's checkpoints. It is negative if they are only taken on demand.
func (d *Driver) Interval() time.Duration { return d.job.Options.Checkpoint.WithDefaults().Interval }

// Targets returns those of the attempt's newest epoch in the log.
func (d *Driver) Targets() progress.Targets { return d.job.Targets }

func (d *Driver) inputRead(ev InputRead) {
	mayExpire := func(op dataflow.Operator) bool {
		return op.Kind == dataflow.KindSink && op.Connector.Kind != checkpoint.ViewKind && op.Connector.Kind != "delta"
	}
	slack := d.Interval() / 4
	if slack > mostSlack && slices.ContainsFunc(d.Graph().Operators, mayExpire) {
		slack = mostSlack
	}
	d.step(checkpoint.InputRead{Slack: slack, Round: ev.Round})
}
