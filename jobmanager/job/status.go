package job

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/progress"
)

// This file has the Driver's queries, from which the job manager builds a job's status for the command line, the REST
// API and the web console. No query emits an effect or changes a later decision.

// Over reports that the job has ended or is suspended. The Driver then ignores all events.
func (d *Driver) Over() bool { return d.deployment.over }

// Runs reports whether an attempt is deployed and not stopping.
func (d *Driver) Runs() bool { return d.deployment.isIn(running) }

// Attempt returns the number of the job's newest attempt.
func (d *Driver) Attempt() dataflow.Attempt { return d.job.Attempt }

// Placed returns where the subtasks of the attempt run. The caller must not change it.
func (d *Driver) Placed() []Placement { return d.deployment.placed }

// Graph returns the graph of the job's plan. The caller must not change it.
func (d *Driver) Graph() *dataflow.Graph { return &d.job.Plan.Graph }

// Coordinator returns the job's checkpoint coordinator, for reading only. Its events must come through the Driver.
func (d *Driver) Coordinator() *checkpoint.Coordinator { return d.checkpoints.coordinator() }

// Interval returns the job's checkpoint interval. It is negative if checkpoints are only taken on demand.
func (d *Driver) Interval() time.Duration { return checkpointInterval(d.job) }

// Targets returns the table versions up to which sources read in the attempt's newest epoch, as the Raft log has them.
func (d *Driver) Targets() progress.Targets { return d.job.Targets }

// Stalled returns the pending epoch if it has waited for Times.Stall without advancing, and otherwise 0.
func (d *Driver) Stalled() dataflow.Epoch { return d.checkpoints.stalledEpoch() }

// Scaling returns the autoscaler's newest verdict.
func (d *Driver) Scaling() model.Scaling { return d.autoscaler.verdict }

// String describes the Driver's state, for diagnostics.
func (d *Driver) String() string {
	return fmt.Sprintf("%s since %v, job %s attempt %d, epoch %d pending, %d effects unanswered", d.deployment.stage,
		d.now.Sub(d.deployment.since), d.job.Phase, d.job.Attempt, d.Coordinator().Pending(), len(d.callbacks))
}

// Mending describes the region failover in progress, or returns "".
func (d *Driver) Mending() string { return d.failover.describe() }

// Claiming describes what a new leader waits for before it takes a running job over, or returns "".
func (d *Driver) Claiming() string {
	if !d.deployment.isIn(claiming) {
		return ""
	}
	return "a new job manager leads, and waits until " + formatTime(d.deployment.claimUntil) +
		" for the task managers that ran the job; without them it restarts"
}

// Resting says until when the job backs off before its restart, if that is long. Otherwise it returns "".
func (d *Driver) Resting() string {
	retryAt := d.deployment.retryAt
	if !d.deployment.isIn(idle) || retryAt.Sub(d.now) <= 2*d.opts.Times.BackoffMin {
		return ""
	}
	return "it waits until " + formatTime(retryAt) + " by its restart strategy"
}

// Unrecorded says why a running job waits for its journal in the checkpoint store, or returns "".
func (d *Driver) Unrecorded() string {
	if !d.Runs() || d.journal.err == nil {
		return ""
	}
	return "output waits until the checkpoint store can be written: " + d.journal.err.Error()
}

// Stays says why the job's last try to leave a drained node has failed. It returns "" if the job is on no such node,
// or has not tried yet.
func (d *Driver) Stays() string {
	why := d.rebalancer.whyNotVacated()
	n := d.handover.pending
	if n != nil && n.checkpointFailure != "" && d.rebalancer.usesDrainedNode() {
		return "it leaves behind a checkpoint, and none is taken: " + n.checkpointFailure +
			"; stop the task manager to restart it from the last one"
	}
	return why
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }
