package job

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// An ending is what becomes of the job when the attempt has stopped.
type ending struct {
	phase  fsm.Phase // Restarting: a new attempt follows
	reason string
	apart  string         // the node to which a connection was lost, if that is the reason
	asked  int            // the question that it answers; 0: nobody asked
	ref    checkpoint.Ref // the epoch behind which the job stops, if it does
	next   *handover      // Restarting: what follows, if that is not the same again
	atOnce bool           // Restarting: the next attempt is no restart

	flushed bool // Canceled: the last checkpoint has no buffered rows
}

// stop takes a savepoint and then ends the job, or drains it first.
func (d *Driver) stop(ev Stop) {
	e := ending{phase: fsm.Finished, asked: ev.ID}
	if ev.Suspend {
		e.phase = fsm.Suspended
	}
	switch {
	case ev.Suspend && (d.cancelling != nil || d.ending != nil && d.ending.phase.Terminal()):
		// The job ends anyway, and must not come back.
	case d.stage != running && ev.Suspend:
		d.end(e)
	case d.stage != running:
		d.stopWaiting(ev, e)
	case ev.Drain:
		d.draining = append(d.draining, ev.ID)
		d.append(fsm.Command{Drain: &fsm.Drain{Job: d.job.ID}}, d.still(func(a Done) {
			if a.Err == nil { // else the next job manager would take the end of the sources for that of their input
				d.sayDrain()
			}
		}))
		d.set(fsm.Stopping, "draining", nil)
	case ev.Suspend:
		d.endBehind(checkpoint.Suspend, e, func(string) { d.end(e) })
	default:
		kind, how := checkpoint.Savepoint, "with a savepoint"
		if ev.Rest {
			kind, how = checkpoint.Suspend, "until the next job of its pipeline"
		}
		d.stopping = true
		d.set(fsm.Stopping, how, nil)
		d.endBehind(kind, e, func(reason string) {
			if d.stage == running {
				d.stopping = false
				d.set(fsm.Running, "a stop failed: "+reason, nil)
			}
			d.reply(ev.ID, checkpoint.Ref{}, errors.Join(errors.New("no savepoint was taken, the job goes on"), errorOf(reason)))
		})
	}
}

// endBehind asks for an epoch behind which nothing goes on, and ends the attempt once the
// output of that epoch is committed; failed is called instead if it is not taken.
func (d *Driver) endBehind(kind checkpoint.Kind, e ending, failed func(reason string)) {
	attempt := d.job.Attempt
	d.request(kind, true, func(ref checkpoint.Ref, reason string) {
		if reason != "" {
			failed(reason)
			return
		}
		e.ref = ref
		switch {
		case d.stage != running || attempt != d.job.Attempt || d.behind != nil:
			d.uncommitted(e, d.job.Reason)
		case d.coord.Finished(ref.Epoch):
			d.end(e)
		default:
			d.behind = &e
		}
	})
}

// uncommitted is called where the attempt ended before the output of the epoch that it
// was to stop behind was committed. Ending the job would lose that output, so it goes
// on, unless the next cluster commits it.
func (d *Driver) uncommitted(e ending, reason string) {
	if e.phase == fsm.Suspended {
		d.end(e)
		return
	}
	d.reply(e.asked, checkpoint.Ref{}, fmt.Errorf("%s %d was taken (%s), but the job failed before its output was committed and goes on: %s", e.ref.Kind, e.ref.Epoch, e.ref.Key, reason))
}

// failed ends the attempt, or a region of it; that restarts unless nothing can cure it.
func (d *Driver) failed(msg control.Failed) { d.failedAnd(msg, nil) }

// failedAnd is failed where the region needs a move to restart by itself; nil: it does not.
func (d *Driver) failedAnd(msg control.Failed, mv *move) {
	if d.stage != claiming && d.stage != deploying && d.stage != running {
		return
	}
	if d.cancelling != nil {
		d.note(Error, "attempt failed", "attempt", d.job.Attempt, "reason", reasonOf(msg))
		d.end(ending{phase: fsm.Canceled})
		return
	}
	d.trace = msg.Code
	if d.stage == deploying && d.node(msg.Node).Foreign && !msg.Code && msg.Apart == "" && msg.Corrupt == "" {
		msg.Unfit, msg.Stop = true, false
	}
	reason := reasonOf(msg)
	if d.apartAgain(msg) && !d.joins() { // a region would restart on the same nodes
		msg.Region = nil
	}
	what := "attempt failed"
	if len(msg.Region) > 0 { // the next line says whether the others go on
		what = "a region failed"
	}
	d.note(Error, what, "attempt", d.job.Attempt, "reason", reason, "stop", msg.Stop)
	d.keepApart(msg)
	if d.mend != nil && msg.Corrupt != "" { // a whole attempt may fall back
		d.restartAll()
		return
	}
	if msg.Corrupt != "" && d.from == nil { // the job manager before knew what it was restored from
		d.end(ending{phase: fsm.Restarting, reason: reason})
		return
	}
	if d.mendable(msg) && d.joins() {
		d.mendRegion(msg, reason, mv)
		return
	}
	if msg.Moved {
		d.afterMove()
		return
	}
	if d.confirms { // one without a head start tells whose fault it is
		d.note(Warn, FromCheckpoint, "reason", reason)
		d.end(ending{phase: fsm.Restarting, reason: reason, atOnce: true})
		return
	}
	if msg.Unfit && d.stage == deploying && (msg.Node != "" || len(d.opts.Nodes) > 1) {
		stuck := d.stuck(msg.Reason)
		if stuck == "" {
			d.end(ending{phase: fsm.Restarting, reason: reason, atOnce: true})
			return
		}
		reason = stuck
		d.note(Warn, "the job waits for a task manager", "reason", reason)
	}
	next := fsm.Restarting
	if msg.Corrupt != "" && d.stage == deploying {
		if err := d.passOver(); err != nil {
			next, reason = fsm.Failed, fmt.Sprintf("%s; %v", reason, err)
		}
	} else if msg.Stop {
		next = fsm.Failed
	}
	if next == fsm.Restarting {
		why := d.again.recordFailure(d.now, d.restarted(), d.job.Options.MaxRestarts)
		if why != "" {
			next, reason = fsm.Failed, appendToFirstLine(reason, "; "+why)
		}
	}
	if next == fsm.Restarting && d.mendable(msg) && d.mendsSoon() {
		d.mendRegion(msg, reason, mv)
		return
	}
	d.end(ending{phase: next, reason: reason, apart: msg.Apart})
}

// reasonOf says what failed, and where.
func reasonOf(msg control.Failed) string {
	reason := msg.Reason
	if msg.Subtask.Chain != "" {
		reason = msg.Subtask.String() + ": " + reason
	}
	if msg.Node != "" && !msg.Code {
		reason = "task manager " + msg.Node + ": " + reason
	}
	return reason
}

// backoff returns how long it is until the next restart.
func (d *Driver) backoff() time.Duration {
	wait := d.again.nextDelay()
	if d.opts.Jitter != nil {
		wait += time.Duration(d.opts.Jitter() * float64(wait/8))
	}
	return wait
}

// end stops the attempt, if one runs, and then takes the job to its next phase. What a
// user asks for comes before what was to follow.
func (d *Driver) end(e ending) {
	e = d.orCancel(e)
	if d.ending != nil && e.asked == 0 {
		return
	}
	if d.ending != nil {
		d.superseded(d.ending)
	}
	if e.phase == fsm.Canceled && (d.stopping || d.job.Phase == fsm.Stopping) {
		e.reason = "before its stop had finished" // the reason so far says how it was to stop
	}
	d.follow(&e)
	d.ending, d.coming = &e, e.next != nil
	switch d.stage {
	case idle, adopting:
		d.settle()
	case claiming, deploying, running:
		d.taken = nil
		if e.phase == fsm.Canceled {
			d.set(fsm.Cancelling, "", nil)
		}
		if d.stage == running {
			d.again.recordUptime(d.now.Sub(d.since))
		}
		d.sayCancel()
		effects := d.coord.Step(d.now, checkpoint.Stopped{Reason: "the attempt ended: " + string(e.phase)})
		d.enter(halting)
		for _, ef := range effects {
			d.act(ef)
		}
		b := d.behind
		d.behind = nil
		switch {
		case b == nil || b.next != nil: // follow has decided on a handover
		case e.asked != 0:
			d.superseded(b)
		default:
			d.later = append(d.later, func() { d.uncommitted(*b, e.reason) })
		}
		if len(d.placed) == 0 { // nothing was deployed yet
			d.settle()
		}
	}
}

var errSuperseded = errors.New("superseded by a later command")

func (d *Driver) superseded(e *ending) {
	d.reply(e.asked, checkpoint.Ref{}, errSuperseded)
	if e.next != nil {
		d.reply(e.next.asked, checkpoint.Ref{}, errSuperseded)
	}
}

// settle records what follows, now that nothing of the attempt is left.
func (d *Driver) settle() {
	if d.stage == adopting {
		d.do(StopAdopt{})
	}
	d.placed, d.confirms, d.stopping = nil, false, false
	d.enter(recording)
	e := d.ending
	d.ending = nil
	switch {
	case e == nil:
		d.rest()
	case e.next != nil:
		d.succeed(e)
	case e.atOnce:
		d.planned, d.coming, d.retryAt = true, true, d.now
		d.set(fsm.Restarting, e.reason, func(error) { d.rest() })
	case e.phase == fsm.Restarting:
		d.retryAt = d.now.Add(d.backoff())
		d.set(fsm.Restarting, e.reason, func(error) { d.rest() })
	case e.phase == fsm.Canceled: // whatever becomes of this job manager, the job is not deployed again
		d.set(fsm.Cancelling, "", func(error) {
			d.dropCheckpoints(e)
			d.leave(e)
		})
	case e.phase == fsm.Failed: // a takeover can be the cause, if a sink noticed it before the journal did
		d.persist(BeforeReply, func(err error) {
			if errors.Is(err, fsm.ErrNotOwner) {
				e.reason = err.Error()
			}
			d.leave(e)
		})
	default:
		d.leave(e)
	}
}

// rest waits for the next attempt, or for what was asked meanwhile.
func (d *Driver) rest() {
	d.enter(idle)
	if d.ending != nil {
		d.settle()
	}
}

// leave records that the job is over, or suspended.
func (d *Driver) leave(e *ending) {
	d.set(e.phase, e.reason, func(err error) {
		if err != nil || e.phase == fsm.Suspended { // a suspended job is as live as the journal has it
			d.exit(e, err)
			return
		}
		d.persist(BeforeReply, func(unrecorded error) { // after a failure the job manager tries again
			if unrecorded != nil {
				d.exit(e, nil)
				return
			}
			if e.phase == fsm.Canceled {
				d.do(Sweep{d.pipe, d.now}) // cut short by the job manager's end: what is left is recorded, and the next sweep goes on
			}
			d.markLast(func() { d.exit(e, nil) })
		})
	})
}

// exit answers those who wait for the job's end.
func (d *Driver) exit(e *ending, err error) {
	d.over = true
	d.reply(e.asked, e.ref, err)
	for _, id := range d.draining {
		if e.phase == fsm.Finished {
			d.reply(id, e.ref, err)
		} else {
			d.reply(id, checkpoint.Ref{}, fmt.Errorf("job %s is %s: %s", d.job.ID, e.phase, e.reason))
		}
	}
}

// appendToFirstLine adds to the sentence of a reason, which a stack may follow.
func appendToFirstLine(reason, more string) string {
	line, _, _ := strings.Cut(reason, "\n")
	return line + more + reason[len(line):]
}
