package job

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// A running job gets other code, another plan or other nodes by a handover: the nodes of the
// next attempt prepare for it while this one runs. Then this one takes a last checkpoint and
// stops, and the next one starts from there. What is prepared reads and writes nothing and
// holds no slot; a Deploy does without, only longer. So nothing that goes wrong before the last
// checkpoint is complete touches the attempt that runs. Rows wait for all of that unless the next
// attempt has a head start (headstart.go).

// A handover is the next attempt of a running job, until that one ends.
type handover struct {
	job   fsm.Job // as it goes on
	code  bool    // with other code and settings
	trial bool    // it is only asked whether it could
	asked int     // the question that it answers; 0: nobody asked

	fromLast bool         // it need not wait for a stalled checkpoint
	scaling  *fsm.Scaling // what it changes about autoscaling; nil: nothing

	unprobed          []dataflow.OperatorID
	recomputesRemoved bool

	placed []Placement
	heard  map[string]bool // nodes that are prepared
	told   time.Time       // when Prepare was said last
	until  time.Time       // given up
	tryAt  time.Time       // when the last checkpoint is asked for
	asking bool            // it was: nothing but the end of the attempt stops the handover now
	reason string          // why it was not taken before
	apart  []fsm.Apart     // nodes that cannot have its code

	warming bool   // its head start is about to be deployed
	stale   bool   // nodes are to be prepared anew if the last checkpoint is not taken
	plain   string // why it has none
	whole   bool   // some node cannot give it heirs
}

// handoverAgain is how long it is waited after a last checkpoint that was not taken.
const handoverAgain = time.Second

// ErrFailed is why a handover came to nothing whose next attempt was not prepared yet.
var ErrFailed = errors.New("the job failed meanwhile and restarts as it was")

// upgrade refuses code that could not go on from the last checkpoint of the attempt that runs. That need
// not be the one that ran, or failed, when it was asked for.
func (d *Driver) upgrade(ev Upgrade) {
	if d.stage == running {
		err := CheckRestore(Coming(d.job, d.pipe), &ev.Job.Plan, !ev.Strict)
		if err == nil {
			err = d.checkDisplaced(&ev.Job.Plan.Graph)
		}
		if err != nil {
			d.reply(ev.ID, checkpoint.Ref{}, err)
			return
		}
	}
	d.handOverAsked(&handover{
		asked: ev.ID, job: ev.Job, code: true, trial: ev.Trial, fromLast: ev.FromLast, unprobed: ev.Unprobed,
		recomputesRemoved: ev.RecomputesRemoved,
	})
}

// handOver lets a running job go on as n says.
func (d *Driver) handOver(n *handover) {
	n.heard, n.until = map[string]bool{}, d.now.Add(d.opts.Times.Ready)
	asked, j := n.asked, n.job
	var err error
	switch {
	case d.stage == adopting && n.code:
		err = ErrFailed
	case d.stage != running && d.stage != idle || d.behind != nil:
		err = fmt.Errorf("job %s is %s: it cannot be changed now", d.job.ID, d.job.Phase)
	default:
		n.placed, err = d.place(&j)
	}
	if err != nil {
		d.reply(asked, checkpoint.Ref{}, err)
		return
	}
	d.next = n
	if j.Together || d.stage == idle && !n.code {
		n.placed = nil // an older weir knows nothing of this, and a job that waits has no time to win
	}
	d.note(Info, "preparing the next attempt", "attempt", d.nextAttempt(), "nodes", len(n.placed))
	d.sayPrepare()
	d.tend()
}

// handing reports whether the job waits for the checkpoint behind which its next attempt begins.
func (d *Driver) handing() bool { return d.next != nil && d.next.asking }

// written is a manifest that this driver had written, so that it need not be read.
type written struct {
	ref      checkpoint.Ref
	manifest *checkpoint.Manifest
}

// nextAttempt is the number that the log will give to the next attempt.
func (d *Driver) nextAttempt() dataflow.Attempt { return d.pipe.Attempt + 1 }

// sayPrepare tells the nodes what comes, with the files of the newest checkpoint: the last one
// will have most of them, too.
func (d *Driver) sayPrepare() {
	n := d.next
	n.told = d.now
	if d.early != nil {
		return
	}
	last := d.pipe.Latest()
	if last == nil || len(n.placed) == 0 || n.trial {
		d.prepare(nil)
		return
	}
	d.ask(func(id int) Effect { return Load{id, last.Ref} }, func(a Done) {
		if d.next == n && d.early == nil {
			d.prepare(a.Manifest) // without one the state comes later
		}
	})
}

func (d *Driver) prepare(m *checkpoint.Manifest) {
	j := d.next.job
	msg := control.Deploy{Pipeline: d.job.Pipeline, Term: d.opts.Term, Pack: j.Pack, Params: j.Params, Settings: j.Settings, Plan: j.Plan}
	if m != nil {
		msg.Restored, msg.Parts = m.Committed(), m.Parts
	}
	heirs, _, _ := d.heirsOf(d.next)
	for _, p := range d.next.placed {
		msg.To, msg.Subtasks = control.To{Job: d.job.ID, Attempt: d.nextAttempt(), Node: p.Node}, p.Subtasks
		d.do(Send{control.Prepare{Deploy: msg, Probe: d.next.code, Stays: inherits(p, heirs), Unprobed: d.next.unprobed}})
	}
}

// heardPrepared hears a node of the next attempt.
func (d *Driver) heardPrepared(m control.Prepared) {
	n := d.next
	switch {
	case n == nil || n.asking || m.Attempt != d.nextAttempt(): // late, or asked again
	case m.Refused != "" && (m.Unfit || d.node(m.Node).Foreign) && d.without(m.Node):
		d.sayPrepare()
	case m.Refused != "" && m.Node != "":
		d.giveUp("task manager " + m.Node + ": " + m.Refused)
	case m.Refused != "":
		d.giveUp(m.Refused)
	default:
		n.heard[m.Node] = true
		if !m.Ahead {
			n.plain = otherWeir(m.Node)
		}
		n.whole = n.whole || !m.Moves
		d.tend()
	}
}

// ready reports whether all nodes are.
func (n *handover) ready() bool {
	return !slices.ContainsFunc(n.placed, func(p Placement) bool { return !n.heard[p.Node] })
}

// tend goes on with a handover: it asks for the last checkpoint when everybody is prepared.
func (d *Driver) tend() {
	n := d.next
	switch {
	case n == nil || d.stage != running && d.stage != idle:
	case n.code && !n.trial && n.ready() && d.repairs(n):
		d.end(ending{phase: fsm.Restarting, atOnce: true})
	case d.maySkipStalled(n):
		d.skipStalled()
	case n.asking:
		d.remind()
	case !d.now.Before(n.until) && n.ready() && d.Stalled() != 0:
		d.giveUp(d.whyStalled(n))
	case !d.now.Before(n.until) && n.reason != "":
		d.giveUp("no checkpoint was taken: " + n.reason)
	case !d.now.Before(n.until):
		d.giveUp(fmt.Sprintf("the next attempt was not prepared within %v%s", d.opts.Times.Ready, silent(n.placed, n.heard)))
	case n.ready() && n.trial:
		d.next = nil
		d.reply(n.asked, checkpoint.Ref{}, nil)
	case n.ready() && d.stage == idle:
		d.restartAs(n)
	case n.ready() && !d.now.Before(n.tryAt) && !d.leads(n):
		n.asking = true
		if d.early == nil {
			d.note(Warn, FromCheckpoint, "reason", n.plain)
		}
		d.endBehind(checkpoint.OnDemand, ending{phase: fsm.Restarting, next: n}, func(reason string) {
			n.asking, n.reason, n.tryAt = false, reason, d.now.Add(handoverAgain)
			if d.next == n && n.stale {
				d.prepareAnew()
			}
		})
	default:
		d.remind()
	}
}

// remind keeps the nodes prepared, also while the last checkpoint is taken and committed.
func (d *Driver) remind() {
	if d.now.Sub(d.next.told) > control.PreparedFor/3 {
		d.sayPrepare()
	}
}

// without places the next attempt on other nodes than those that have said they cannot have it, if they have room.
func (d *Driver) without(node string) bool {
	d.keepApart(control.Failed{To: control.To{Node: node}, Unfit: true})
	n := d.next
	n.apart = append(n.apart, d.apart[len(d.apart)-1])
	placed, err := d.place(&n.job)
	if err != nil || slices.ContainsFunc(placed, func(p Placement) bool {
		return slices.ContainsFunc(n.apart, func(a fsm.Apart) bool { return a.A == d.node(p.Node).Process() })
	}) {
		return false
	}
	n.placed = placed
	return true
}

// giveUp leaves the job as it is.
func (d *Driver) giveUp(reason string) {
	n := d.next
	d.next = nil
	d.forgo("")
	if n.code { // what nodes made of that says nothing of the code that runs
		d.apart = slices.DeleteFunc(slices.Clone(d.apart), func(p fsm.Apart) bool { return slices.Contains(n.apart, p) })
	}
	if n.trial {
		d.reply(n.asked, checkpoint.Ref{}, errors.New(reason))
		return
	}
	d.note(Warn, "the job goes on as it was", "reason", reason)
	if n.scaling != nil && n.asked == 0 {
		d.noteLimit("the rescale failed: " + reason)
	}
	d.vacateAt, d.stays = d.now.Add(vacateAgain), reason
	d.reply(n.asked, checkpoint.Ref{}, errors.New("the job goes on as it was: "+reason))
}

// moved places the next attempt anew, for nodes came or went.
func (d *Driver) moved() {
	n := d.next
	switch {
	case d.earlyHolds():
		return
	case n == nil || n.asking:
		d.forgo("a task manager of it is gone")
		return
	case n.job.Together:
		return
	case d.early != nil:
		d.forgo("") // which comes here again
		return
	}
	var err error
	if n.placed, err = d.place(&n.job); err != nil {
		d.giveUp(err.Error())
		return
	}
	d.sayPrepare()
}

// follow decides what a handover comes to when the attempt ends for another reason: it takes
// the place of one that failed, if it is ready.
func (d *Driver) follow(e *ending) {
	n := d.next
	d.next = nil
	defer func() {
		if e.next == nil {
			d.forgo("")
		}
	}()
	switch {
	case n == nil || e.next != nil:
	case e.phase == fsm.Restarting && !n.trial && d.strands(n):
		d.reply(n.asked, checkpoint.Ref{}, fmt.Errorf("the job failed before its sinks had published their rows, and "+
			"restarts unchanged (%s): repeat the upgrade, or lose those rows and the job's state with "+
			"weir cancel and weir run", e.reason))
	case e.phase == fsm.Restarting && n.ready() && !n.trial:
		e.next = n
	case e.phase == fsm.Restarting:
		d.reply(n.asked, checkpoint.Ref{}, fmt.Errorf("%w: %s", ErrFailed, e.reason))
	default:
		d.reply(n.asked, checkpoint.Ref{}, errSuperseded)
	}
}

// succeed records what the next attempt is, now that nothing of the last one is left.
func (d *Driver) succeed(e *ending) {
	n := e.next
	d.planned = e.reason == "" || e.atOnce
	d.set(fsm.Restarting, e.reason, nil)
	c := fsm.Command{Rescale: &fsm.Rescale{Job: d.job.ID, Plan: n.job.Plan, Scaling: n.scaling}}
	if n.code {
		c = fsm.Command{Replace: &fsm.Replace{Job: n.job}}
	}
	d.append(c, func(a Done) {
		if n.code && a.Err == nil { // what was found out about the code before does not hold for this
			d.coord, d.again = checkpoint.NewCoordinator(d.job.Options.Checkpoint), newRestartPolicy(d.job.Options.Restart, d.opts.Times)
			d.apart, d.trace = n.apart, false
		}
		d.coming, d.retryAt = true, d.now
		ref := d.pipe.RestoreRef(d.job, d.avoid)
		if ref != nil { // a checkpoint may be complete since the attempt failed
			e.ref = *ref
		}
		if a.Err != nil {
			d.forgo("")
		}
		d.reply(n.asked, e.ref, a.Err)
		d.rest()
	})
}
