package job

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// A region is the subtasks that hang together, by rows or by a connector; the node of one that fails names
// it. It restarts where it ran (but see move.go), from the newest checkpoint, while the rest of the attempt goes on. The log gives it the
// number of an attempt, which its channels and connectors go by, and which tells what its subtasks say from
// what those before them said.
//
// It is only ever a shorter way: any other fault meanwhile restarts the whole job. What users ask waits.

// A mend is the restart of some regions.
type mend struct {
	subtasks []dataflow.SubtaskID
	as       dataflow.Attempt
	reasons  []string // of the failures, each once
	counted  bool     // the log has the failure
	step     mendStep
	since    time.Time // of step
	told     time.Time
	retryAt  time.Time
	silent   []string // nodes that have yet to answer
	takers   []string // nodes that may not know of all their subtasks
	parted   []string // nodes to which a connection was lost
	resume   control.Resume
}

// reason is the text for users.
func (m *mend) reason() string { return strings.Join(m.reasons, "; ") }

type mendStep int

const (
	settling mendStep = iota // an epoch that has every part is being completed
	noting                   // the log is being told; from its answer on the newest checkpoint is known for sure
	stopping                 // Halt is said
	resting                  // until retryAt
	loading                  // the manifest
	opening                  // Resume is said
	owing                    // until the output of the checkpoint is committed
)

// outlived reports whether subtasks that said something under a number have been given another since.
func (d *Driver) outlived(as dataflow.Attempt, subtasks ...dataflow.SubtaskID) bool {
	return len(subtasks) > 0 && !slices.ContainsFunc(subtasks, func(s dataflow.SubtaskID) bool { return d.mended[s] <= as })
}

// mendable reports whether the region of a failure can restart by itself.
func (d *Driver) mendable(m control.Failed) bool {
	return d.stage == running && len(m.Region) > 0 && !m.Stop && d.next == nil && d.behind == nil && len(d.draining) == 0 && !d.job.Drain && !d.unsure &&
		d.coord.Steady() && !slices.ContainsFunc(d.placed, func(p Placement) bool { return d.node(p.Node).Foreign })
}

// mendsSoon reports whether the next checkpoint would come in time. Until then the rest of the job holds
// back its output, in transactions that a broker ends after a while.
func (d *Driver) mendsSoon() bool {
	d.again.recordUptime(d.now.Sub(d.since))
	return d.again.backoff <= d.opts.Times.Mend && (d.ailing.IsZero() || d.now.Sub(d.ailing)+d.again.backoff <= d.opts.Times.Mend+d.job.Options.Checkpoint.Interval)
}

// Mending says which subtasks restart while the others run, and why; "" if none do.
func (d *Driver) Mending() string {
	if d.mend == nil {
		return ""
	}
	text := fmt.Sprintf("%d of %d subtasks restart: %s", len(d.mend.subtasks), len(d.job.Plan.Subtasks()), d.mend.reason())
	wait := d.mend.retryAt.Sub(d.now)
	if d.mend.step == resting && wait > 2*time.Second {
		text += fmt.Sprintf("; by its restart strategy at %s", d.mend.retryAt.UTC().Format(time.RFC3339))
	}
	return text
}

// joins reports whether a failure is one with that of the mend under way: nothing of that is opened yet.
func (d *Driver) joins() bool { return d.mend != nil && d.mend.step < opening }

// restarted returns how often the job has, with the time that the log is about to hear of.
func (d *Driver) restarted() int {
	if d.mend != nil && d.mend.step == noting && !d.mend.counted {
		return d.job.Restarts + 1
	}
	return d.job.Restarts
}

// mendRegion restarts a region, together with those that are not running again yet.
func (d *Driver) mendRegion(f control.Failed, reason string, mv *move) {
	was, m := d.mend, &mend{subtasks: slices.Clone(f.Region), as: d.nextAttempt(), reasons: []string{reason}}
	if d.joins() {
		m.reasons, m.counted, m.retryAt, m.parted = was.reasons, was.counted || was.step == noting, was.retryAt, was.parted
		if mv != nil && !slices.Contains(m.reasons, reason) {
			m.reasons = append(m.reasons, reason)
		}
	} else {
		m.retryAt = d.now.Add(d.backoff())
	}
	if f.Apart != "" {
		m.parted = append(m.parted, f.Apart)
	}
	if d.ailing.IsZero() {
		d.ailing = d.now
	}
	if was != nil {
		m.as, m.takers = max(m.as, was.as+1), was.takers
		m.subtasks = append(slices.DeleteFunc(m.subtasks, func(s dataflow.SubtaskID) bool { return slices.Contains(was.subtasks, s) }), was.subtasks...)
	}
	if mv != nil {
		d.apply(mv, m)
	}
	d.mend, d.since = m, d.now
	if d.mended == nil {
		d.mended = map[dataflow.SubtaskID]dataflow.Attempt{}
	}
	for _, s := range m.subtasks {
		d.mended[s] = m.as
	}
	d.step(checkpoint.Hold{Subtasks: m.subtasks, Reason: reason})
	d.tendMend()
}

// tendMend goes on with what time or the Coordinator lets.
func (d *Driver) tendMend() {
	m, t := d.mend, &d.opts.Times
	switch {
	case m == nil:
	case d.unsure:
		d.restartAll()
	case m.step == settling && d.coord.Pending() == 0:
		d.noteMend()
	case m.step == resting && !d.now.Before(m.retryAt):
		d.loadMend()
	case m.step == stopping && d.now.Sub(m.since) > t.Stopped, m.step == opening && d.now.Sub(m.since) > t.Ready:
		d.failed(control.Failed{Reason: fmt.Sprintf("subtasks that were to restart did not answer in time on %q", m.silent)})
	case (m.step == stopping || m.step == opening) && d.now.Sub(m.told) > t.Repeat:
		d.sayMend()
	}
}

// noteMend has the log count the restart and keep its number.
func (d *Driver) noteMend() {
	m := d.mend
	m.step = noting
	c := &fsm.Reserve{Job: d.job.ID, Attempt: m.as, Left: d.left}
	if !m.counted {
		c.Failed = d.Mending()
	}
	d.append(fsm.Command{Reserve: c}, func(a Done) {
		m.counted = true
		if a.Err != nil && d.stage == running && d.mend != nil { // some job manager does not know of this yet
			d.end(ending{phase: fsm.Restarting, reason: m.reason()})
		} else if d.mend == m {
			d.insist(BeforeDeploy, func() {
				if d.mend == m {
					d.note(Info, "restarting a region", "attempt", d.job.Attempt, "as", m.as, "subtasks", len(m.subtasks))
					d.askMend(stopping)
				}
			})
		}
	})
}

// loadMend reads the newest checkpoint and has the subtasks opened from it.
func (d *Driver) loadMend() {
	m := d.mend
	m.step = loading
	open := func(from *checkpoint.Manifest) {
		m.resume = control.Resume{As: m.as, LastEpoch: d.pipe.Epoch, Trace: d.trace, Peers: peersOf(d.placed)}
		m.resume.Restored, m.resume.Parts = d.origin(from)
		d.askMend(opening)
	}
	ref := d.pipe.RestoreRef(d.job, d.avoid)
	if ref == nil {
		open(nil)
		return
	}
	d.ask(func(id int) Effect { return Load{id, *ref} }, func(a Done) {
		if d.mend == m && (a.Err != nil || d.splitsEnded(a.Manifest)) {
			d.restartAll()
		} else if d.mend == m {
			open(a.Manifest)
		}
	})
}

// splitsEnded reports whether only some subtasks restart of a source that has ended. It is restored without
// readers, and its first subtask then keeps the positions of all.
func (d *Driver) splitsEnded(from *checkpoint.Manifest) bool {
	plan := &d.job.Plan
	return slices.ContainsFunc(plan.Chains, func(c dataflow.Chain) bool {
		some := 0
		for _, s := range d.mend.subtasks {
			if s.Chain == c.ID {
				some++
			}
		}
		left := func(p dataflow.Part) bool { _, ok := p.Operators[c.ID]; return ok }
		return some > 0 && some < c.Parallelism && plan.Graph.Operator(c.ID).Kind == dataflow.KindSource && slices.ContainsFunc(from.Parts, left) &&
			!slices.ContainsFunc(from.Parts, func(p dataflow.Part) bool { return left(p) && !p.Finished })
	})
}

// askMend begins a step that all nodes of the subtasks have to answer.
func (d *Driver) askMend(step mendStep) {
	m := d.mend
	m.step, m.since, m.silent = step, d.now, nil
	for _, p := range d.placed {
		if slices.ContainsFunc(p.Subtasks, func(s dataflow.SubtaskID) bool { return slices.Contains(m.subtasks, s) }) {
			m.silent = append(m.silent, p.Node)
		}
	}
	d.sayMend()
}

func (d *Driver) sayMend() {
	m := d.mend
	m.told = d.now
	for _, node := range m.silent {
		halt := control.Halt{To: d.to(node), As: m.as, Subtasks: m.subtasks}
		switch m.resume.To = halt.To; {
		case m.step == opening:
			d.do(Send{m.resume})
		case slices.Contains(m.takers, node):
			d.do(Send{d.handTo(halt)})
		default:
			d.do(Send{halt})
		}
	}
}

// heardMend hears that a node is through with a step.
func (d *Driver) heardMend(node string, as dataflow.Attempt, step mendStep) {
	m := d.mend
	if m == nil || m.as != as || m.step != step {
		return
	}
	it := func(n string) bool { return n == node }
	m.takers, m.silent = slices.DeleteFunc(m.takers, it), slices.DeleteFunc(m.silent, it)
	if len(m.silent) > 0 {
		return
	}
	m.step++
	if m.step == owing {
		d.step(checkpoint.Restored{})
	}
	d.tendMend()
}

// started returns the number of the subtasks that a Start is for, which ends their mend; 0 if none had one.
func (d *Driver) started() (as dataflow.Attempt) {
	if d.mend != nil {
		as, d.mend = d.mend.as, nil
	}
	return as
}

// startAgain answers a node that still says of subtasks that they are down, though they were told to start.
func (d *Driver) startAgain(m control.Failed) {
	as := m.As + 1
	if (d.mend == nil || d.mend.as != as) && slices.ContainsFunc(m.Region, func(s dataflow.SubtaskID) bool { return d.mended[s] == as }) {
		d.do(Send{control.Start{To: d.to(m.Node), As: as}})
	}
}

// restartAll gives a mend up, if there is one, for something that needs all of the job. That is no further restart.
func (d *Driver) restartAll() { d.restartAllFor("") }

// restartAllFor is restartAll with a reason for users.
func (d *Driver) restartAllFor(reason string) {
	m := d.mend
	if m == nil {
		return
	}
	e := ending{phase: fsm.Restarting, reason: reason}
	d.planned = m.counted || m.step == noting
	if !d.planned {
		e.reason = cmp.Or(reason, m.reason())
	}
	d.end(e)
}
