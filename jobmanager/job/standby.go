package job

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// The next attempt of a handover has a head start where all nodes can give it one. It is deployed
// beside the one that runs, and is passed each part of the last barrier as that is cut, so that a
// subtask waits for its own state alone: not for that of others, the manifest, the log or the sinks'
// commits. It opens no sink, and so is nothing to anybody, until the handover has taken its usual
// course and the Deploy at the end of that confirms it. On any other course it is cancelled, and
// its number, which the log keeps for it, is never used.

// A headStart is such an attempt, until the log has it as the job's.
type headStart struct {
	deploy control.Deploy // but for whom it is
	placed []Placement
	heirs  []control.Heir
	poised map[string]bool // nodes that are ready for rows
	since  time.Time       // when it was given the checkpoint of deploy
	told   time.Time       // when Deploy was said last
	rounds int             // later checkpoints that it was given
	fixed  bool            // some node cannot follow them
	wordy  bool            // some node has to be told all files each time
	had    []dataflow.Part // what all held before that of deploy, and are not told again

	epoch  dataflow.Epoch              // whose parts it is passed; 0: none is triggered yet
	passed map[dataflow.SubtaskID]bool // with all files in the checkpoint store
}

// What changes while a head start opens a checkpoint has to be written and linked while rows wait. So one
// that took longer than Times.Follow is given the next checkpoint first, so many times at most.
const followRounds = 3

// FromCheckpoint is the Note that rows wait until a handover is over, with the reason.
const FromCheckpoint = "rows wait until the last checkpoint is committed, for the next attempt has no head start"

// leads reports whether the last checkpoint of a handover that is prepared has to wait for its head
// start, and goes on with that.
func (d *Driver) leads(n *handover) bool {
	switch e := d.early; {
	case n.warming:
	case e != nil && len(e.poised) == len(e.placed):
		if e.fixed || e.rounds == followRounds || d.now.Sub(e.since) <= d.opts.Times.Follow {
			return false
		}
		d.warm(n)
	case e != nil && (d.now.Sub(e.since) > d.opts.Times.Ready/2 || n.until.Sub(d.now) < d.opts.Times.Ready/8): // or the handover is given up
		d.forgo("it was not ready in time" + silent(e.placed, e.poised))
	case e != nil && d.now.Sub(e.told) > d.opts.Times.Repeat:
		d.sayBeside()
	case e != nil:
	case n.plain != "":
		return false
	case d.job.Drain:
		n.plain = "the job is being drained"
		return false
	case len(n.placed) == 0:
		n.plain = "the job was built with an older weir than the job manager's: build it again"
		return false
	case d.foreign(n) != "":
		n.plain = otherWeir(d.foreign(n))
		return false
	default:
		d.warm(n)
	}
	return true
}

// foreign names a node of either side of a handover that has another weir, if there is one.
func (d *Driver) foreign(n *handover) string {
	for _, p := range slices.Concat(d.placed, n.placed) {
		if d.node(p.Node).Foreign {
			return p.Node
		}
	}
	return ""
}

// otherWeir is why a node gives no head start.
func otherWeir(node string) string {
	return cmp.Or(node, "a worker") + " runs the job with another weir than the job manager's: give both that of the job manager"
}

// warm takes a checkpoint that leaves little for the last one to write, and gives it to the head
// start, which the first one deploys.
func (d *Driver) warm(n *handover) {
	n.warming = true
	e := d.early
	on := func(then func(Done)) func(Done) {
		return func(a Done) {
			if d.next != n || d.stage != running || !n.ready() || d.early != e {
				n.warming = false
			} else if a.Err != nil {
				n.warming, n.plain = false, a.Err.Error()
				d.forgo(n.plain)
			} else {
				then(a)
			}
		}
	}
	loaded := on(func(a Done) {
		m := a.Manifest
		if e != nil {
			e.rounds++
			d.give(n, m)
			return
		}
		d.append(fsm.Command{Reserve: &fsm.Reserve{Job: d.job.ID, Attempt: d.nextAttempt()}}, func(a Done) {
			begin := on(func(a Done) { d.beside(n, a.Result.Attempt, m) })
			if a.Err != nil {
				begin(a)
				return
			}
			d.persist(BeforeDeploy, func(err error) {
				a.Err = err
				begin(a)
				if d.next == n && d.early == nil { // the number is gone that nodes are prepared for
					d.prepareAnew()
				}
			})
		})
	})
	d.request(checkpoint.OnDemand, false, func(_ checkpoint.Ref, reason string) {
		switch {
		case reason != "":
			n.warming, n.reason, n.tryAt = false, reason, d.now.Add(handoverAgain)
		case d.last.manifest != nil && d.last.ref == d.pipe.Latest().Ref:
			loaded(Done{Manifest: d.last.manifest})
		default:
			d.ask(func(id int) Effect { return Load{id, d.pipe.Latest().Ref} }, loaded)
		}
	})
}

// beside deploys the next attempt with the parts of m.
func (d *Driver) beside(n *handover, attempt dataflow.Attempt, m *checkpoint.Manifest) {
	j := &n.job
	d.early = &headStart{placed: n.placed, passed: map[dataflow.SubtaskID]bool{}, deploy: control.Deploy{
		To: control.To{Job: j.ID, Attempt: attempt}, Pipeline: d.job.Pipeline, Term: d.opts.Term, Pack: j.Pack, Params: j.Params, Settings: j.Settings, Plan: j.Plan,
		States: d.pipe.StatesWith(&j.Plan.Graph), Periodic: j.Options.Checkpoint.Interval >= 0, Clock: d.readClock(&j.Plan),
	}}
	heirs, stay, all := d.heirsOf(n)
	d.note(Info, "the next attempt gets a head start", "attempt", attempt)
	d.early.heirs = heirs
	if len(heirs) > 0 {
		d.note(Info, "only key groups that move will wait", "move", all-stay, "stay", stay)
	}
	d.give(n, m)
}

// give lets the head start open the state of a checkpoint.
func (d *Driver) give(n *handover, m *checkpoint.Manifest) {
	e := d.early
	e.had = e.held()
	n.warming, e.poised, e.since = false, map[string]bool{}, d.now
	e.deploy.Parts, e.deploy.Beside = m.Parts, &control.Beside{Attempt: d.job.Attempt, Plan: d.job.Plan, Epoch: m.Epoch, Heirs: e.heirs}
	d.sayBeside()
}

func (d *Driver) sayBeside() {
	d.early.told = d.now
	d.sayDeploy(d.early.deploy.Without(d.early.had), d.early.placed)
}

// held returns the parts that all its nodes have, and need not be told again.
func (e *headStart) held() []dataflow.Part {
	if e.wordy || e.fixed || len(e.poised) < len(e.placed) {
		return nil
	}
	return e.deploy.Parts
}

// tellEarly sends a message to every node of the head start.
func (d *Driver) tellEarly(m func(to control.To) control.Message) {
	to := d.early.deploy.To
	for _, p := range d.early.placed {
		to.Node = p.Node
		d.do(Send{m(to)})
	}
}

// heardEarly hears a node of the head start.
func (d *Driver) heardEarly(m control.Message) {
	switch m := m.(type) {
	case control.Running:
		e := d.early
		if m.Poised && runsOn(e.placed, m.Node) && (m.Holds == 0 || m.Holds == e.deploy.Beside.Epoch) {
			e.poised[m.Node], e.fixed, e.wordy = true, e.fixed || m.Holds == 0, e.wordy || !m.Keeps
			d.tend()
		}
	case control.Failed:
		d.forgo("it failed: " + m.Reason)
	}
}

// triggerOf returns the order for an epoch, which may be the one that the head start goes on from.
func (d *Driver) triggerOf(t checkpoint.Trigger) control.Trigger {
	e := d.early
	m := control.Trigger{Epoch: t.Epoch, Complete: t.Complete, Followed: d.next != nil && !d.next.trial && d.next.plain == ""}
	if e != nil && t.Last && e.epoch == 0 && len(e.poised) == len(e.placed) {
		e.epoch, m.Last, m.Moves = t.Epoch, true, len(e.heirs) > 0
		if !e.fixed {
			m.Since = e.deploy.Beside.Epoch
		}
	}
	return m
}

// pass gives a part of that epoch to the head start, unless it knows all of it or cannot make it whole.
func (d *Driver) pass(c control.Cut) {
	e := d.early
	if e == nil || e.epoch != c.Epoch || e.passed[c.Part.Subtask] {
		return
	}
	if _, ok := c.Whole(e.deploy.Parts); !ok {
		return // its ack follows
	}
	c.Part.Commits = nil
	e.passed[c.Part.Subtask] = !c.Passed && !slices.ContainsFunc(c.Part.Files, func(f dataflow.FileRef) bool { return f.Object == "" })
	d.tellEarly(func(to control.To) control.Message { c.To = to; return c })
}

// forgo cancels the head start, if there is one. A handover that goes on does without, unless no
// reason is given.
func (d *Driver) forgo(reason string) {
	if d.early == nil {
		return
	}
	d.tellEarly(func(to control.To) control.Message { return control.Cancel{To: to} })
	d.early = nil
	if reason != "" && (d.next == nil || d.next.asking) { // else it is said with the last checkpoint
		d.note(Warn, FromCheckpoint, "reason", reason)
	}
	n := d.next
	if n != nil {
		n.plain = reason
		d.prepareAnew()
	}
}

// prepareAnew prepares the nodes for an attempt of another number.
func (d *Driver) prepareAnew() {
	n := d.next
	n.stale = n.asking
	if n.stale {
		d.sayPrepare() // if it is taken, they have their processes at least
		return
	}
	clear(n.heard)
	d.moved()
}

// earlyHolds reports whether all nodes of the head start are still to have it.
func (d *Driver) earlyHolds() bool {
	return d.early != nil && !slices.ContainsFunc(d.early.placed, func(p Placement) bool {
		return !slices.ContainsFunc(d.opts.Nodes, func(n Node) bool { return n.Name == p.Node && !n.Drained })
	})
}

// reserved returns the number of the head start if that can be the next attempt, else 0.
func (d *Driver) reserved() dataflow.Attempt {
	from := d.pipe.RestoreRef(d.job, d.avoid)
	if !d.earlyHolds() || from == nil || from.Epoch != d.early.epoch {
		d.forgo("the job failed meanwhile, or lost a task manager")
		return 0
	}
	return d.early.deploy.Attempt
}

func runsOn(placed []Placement, node string) bool {
	return slices.ContainsFunc(placed, func(p Placement) bool { return p.Node == node })
}
