package job

import (
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// An attempt outlives its job manager as long as its nodes do. They tell the next one what
// they run; when that is all of the attempt, it goes on as if nothing had happened.

// taken is what nodes say of the attempt together.
type taken struct {
	started bool // rows flow
}

// claimed hears that a node runs subtasks which this driver did not send there. What it
// cannot use is stopped.
func (d *Driver) claimed(m control.Running) {
	known := m.Attempt == d.job.Attempt && runsOn(d.placed, m.Node)
	switch {
	case known: // doubled
	case d.stage != claiming || m.Attempt != d.job.Attempt || slices.Contains(d.left, m.Node):
		to := d.to(m.Node)
		to.Attempt = m.Attempt
		d.do(Send{control.Cancel{To: to}})
	default:
		d.placed = append(d.placed, Placement{m.Node, m.Subtasks})
		d.taken.started, d.restored, d.regions = d.taken.started || m.Started, m.Restored, m.Regions
		if d.whole() {
			d.note(Info, "taking over", "attempt", d.job.Attempt, "nodes", len(d.placed))
			d.planned = false
			d.enter(deploying)
			refs := d.pipe.Uncommitted(d.job, nil)
			if failpoint.Off(failpoint.Handover) {
				refs = nil
			}
			d.unfinished(refs, nil)
		}
	}
}

// whole reports whether every subtask of the attempt runs somewhere.
func (d *Driver) whole() bool {
	return !slices.ContainsFunc(d.job.Plan.Subtasks(), func(s dataflow.SubtaskID) bool {
		return !slices.ContainsFunc(d.placed, func(p Placement) bool { return slices.Contains(p.Subtasks, s) })
	})
}

// Claiming says for people what a job waits for that the log has as running; "" if it is not that.
func (d *Driver) Claiming() string {
	if d.stage != claiming {
		return ""
	}
	return "a new job manager leads, and waits until " + formatTime(d.gather) + " for the task managers that ran the job; without them it restarts"
}

// unclaimed gives up waiting: who has not come has stopped what it ran.
func (d *Driver) unclaimed() {
	if len(d.placed) == 0 {
		d.end(ending{phase: fsm.Restarting, reason: "no task manager ran it any more when a job manager led again", atOnce: true})
		return
	}
	d.end(ending{phase: fsm.Restarting, reason: "not all task managers of the job came back to its new job manager"})
	d.coming = true
}

// goesOn returns where the attempt stands that is taken over, nil if no rows flow yet: a
// Start is said only when all output of before is committed, so that comes first then.
func (d *Driver) goesOn() *checkpoint.Running {
	if d.taken == nil || !d.taken.started {
		return nil
	}
	r := &checkpoint.Running{Opened: d.pipe.Epoch}
	last := d.pipe.Latest()
	if last != nil && last.Epoch > d.restored && last.Kind != checkpoint.Adopted {
		r.Complete, r.Final = last.Epoch, last.Kind == checkpoint.Final
	}
	return r
}

// hold keeps what a user asks of a job that is about to run, or to wait: one that is taken over,
// that somebody has just started, rescaled or moved, whose attempt has failed and stops, or of which a region restarts.
func (d *Driver) hold(ev Event) bool {
	wait := d.waits(ev)
	if wait {
		d.held = append(d.held, ev)
	}
	return wait
}

// waits reports whether ev has to: one handover comes after the other.
func (d *Driver) waits(ev Event) bool {
	soon := d.coming || d.stage == recording || d.stage == deploying || d.stage == halting || d.mend != nil ||
		d.cancelling != nil
	switch ev.(type) {
	case Rescale, Upgrade:
		return soon || d.next != nil
	}
	return soon
}

// release takes up what was held, when the job runs or does not come to it.
func (d *Driver) release() {
	held := d.held
	d.held = nil
	for _, ev := range held {
		if d.waits(ev) {
			d.held = append(d.held, ev)
		} else {
			d.later = append(d.later, func() { d.handle(ev) })
		}
	}
}

// joinsApart is the part of Options.Claim by which nodes come to a new job manager one after the other.
const joinsApart = 32

// awaitNodes lets a job that is to restart wait until they have: all of it would go to the first.
func (d *Driver) awaitNodes() {
	until := d.now.Add(d.opts.Claim / joinsApart)
	if d.job.Phase == fsm.Restarting && d.now.Before(d.gather) && until.After(d.retryAt) {
		d.retryAt = until
	}
}
