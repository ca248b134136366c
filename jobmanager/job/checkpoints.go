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

// step advances the Coordinator and carries out what it answers.
func (d *Driver) step(ev checkpoint.Event) {
	if d.stage != running {
		return
	}
	if ack, ok := ev.(checkpoint.Acked); ok {
		ev = d.clock.check(ack)
	}
	for _, e := range d.coord.Step(d.now, ev) {
		d.act(e)
	}
	b := d.behind
	if b != nil && d.coord.Finished(b.ref.Epoch) {
		d.behind = nil
		d.end(*b)
	}
	d.tendCancel()
}

// act carries out one effect of the Coordinator.
func (d *Driver) act(e checkpoint.Effect) {
	if d.cancelling.blocks(e) {
		return
	}
	switch e := e.(type) {
	case checkpoint.OpenEpoch:
		d.opening = e.Kind
		d.mayOpen(func() {
			d.append(fsm.Command{Open: &fsm.OpenEpoch{Job: d.job.ID, Attempt: e.Attempt}}, func(a Done) {
				d.step(checkpoint.Opened{Attempt: e.Attempt, Epoch: a.Result.Epoch, Err: a.Err})
			})
		})
	case checkpoint.Probe:
		p := control.Probe{ID: e.ID, Finished: d.durablyFinished(e.ID.Since), Clock: d.epochClock()}
		d.tell(func(to control.To) control.Message { p.To = to; return p })
	case checkpoint.Skipped:
		d.journal.unproven = !d.coord.Allows().Has(control.AllowUnprovenWrites)
	case checkpoint.Trigger:
		if d.durablyFinished(e.Complete) { // the word of that may have been lost, and a sink wait for it
			d.tellFinished(e.Complete)
		}
		t := d.triggerOf(e)
		t.Flush = uint8(d.flushOf(e))
		t.Targets = d.Targets()
		t.Clock = d.epochClock()
		d.clock.triggered = t.Clock
		d.tell(func(to control.To) control.Message { t.To = to; return t })
	case checkpoint.PublishManifest:
		d.publish(e)
	case checkpoint.RecordComplete:
		d.completing = e.Ref.Epoch
		d.complete(e)
	case checkpoint.NotifyComplete:
		if d.mend == nil {
			d.ailing = time.Time{}
		}
		d.tell(func(to control.To) control.Message { return control.Complete{To: to, Epoch: e.Epoch} })
		d.note(Info, dataflow.CheckpointComplete, "epoch", e.Epoch, "attempt", e.Attempt)
	case checkpoint.Commit:
		d.do(Send{control.Commit{To: d.to(d.committer(e.Sink)), Epoch: e.Epoch, Sink: e.Sink, Handles: e.Handles}})
	case checkpoint.RecordFinished:
		d.finish(e)
	case checkpoint.NotifyFinished:
		if d.durablyFinished(e.Epoch) {
			d.tellFinished(e.Epoch)
		}
		d.retain()
	case checkpoint.Abort:
		d.note(Warn, "checkpoint aborted", "epoch", e.Epoch, "reason", e.Reason)
		d.tell(func(to control.To) control.Message { return control.Abort{To: to, Epoch: e.Epoch, Reason: e.Reason} })
		if d.early != nil && d.early.epoch == e.Epoch {
			d.forgo("")
		}
	case checkpoint.Start:
		as := d.started()
		d.tell(func(to control.To) control.Message { return control.Start{To: to, As: as} })
	case checkpoint.Fail:
		d.failed(control.Failed{Reason: e.Reason, Stop: e.Stop})
	case checkpoint.Answer:
		f := d.requests[e.ID]
		if f != nil {
			delete(d.requests, e.ID)
			d.later = append(d.later, func() { f(checkpoint.Ref{Epoch: e.Epoch, Kind: e.Kind, Key: e.Key}, e.Reason) })
		}
	case checkpoint.JobEnded:
		d.end(ending{phase: fsm.Finished})
	default:
		panic(fmt.Sprintf("job: unhandled effect %T", e))
	}
}

// committer returns the node of a sink's committer, which is with its first subtask.
func (d *Driver) committer(sink dataflow.OperatorID) string {
	chains := d.job.Plan.Chains
	i := slices.IndexFunc(chains, func(c dataflow.Chain) bool { return slices.Contains(c.Operators, sink) })
	for _, p := range d.placed {
		if i >= 0 && slices.Contains(p.Subtasks, dataflow.SubtaskID{Chain: chains[i].ID}) {
			return p.Node
		}
	}
	return d.placed[0].Node
}

func (d *Driver) publish(e checkpoint.PublishManifest) {
	m := &checkpoint.Manifest{
		Version: checkpoint.ManifestVersion, Pipeline: d.job.Pipeline, Job: d.job.ID, Attempt: e.Attempt, Term: d.opts.Term,
		Epoch: e.Epoch, Kind: e.Kind, TimeMicros: e.Opened.UnixMicro(), Pack: d.job.PackHash, Plan: d.job.Plan, States: d.pipe.States, Parts: e.Parts,
	}
	if m.OnlyViewsCommit() {
		d.journal.late = m.Epoch
	}
	d.ask(func(id int) Effect { return Publish{id, m} }, func(a Done) {
		if d.next != nil {
			d.last = written{a.Ref, m}
		}
		d.step(checkpoint.Published{Epoch: e.Epoch, Ref: a.Ref, Err: a.Err})
	})
}

// complete appends the entry that makes an epoch complete. The marker, which only a
// restore by path asks for, is put while the sinks commit, but before a user is told of
// an epoch that they asked for.
func (d *Driver) complete(e checkpoint.RecordComplete) {
	d.append(fsm.Command{Complete: &fsm.CompleteEpoch{Job: d.job.ID, Attempt: e.Attempt, Ref: e.Ref, Bytes: e.Bytes}}, func(a Done) {
		d.unsure = d.unsure || a.Err != nil && e.Attempt == d.job.Attempt
		d.record(e.Ref, false, e.Allows, a.Err, checkpoint.Completed{Epoch: e.Ref.Epoch, Key: e.Ref.Key, Err: a.Err})
	})
}

// finish appends the entry which says that all output of an epoch is committed.
func (d *Driver) finish(e checkpoint.RecordFinished) {
	d.append(fsm.Command{Finish: &fsm.FinishEpoch{Pipeline: d.job.Pipeline, Epoch: e.Epoch}}, func(a Done) {
		recorded := checkpoint.FinishRecorded{Epoch: e.Epoch, Err: a.Err}
		rec := d.pipe.Record(e.Epoch)
		if rec != nil && a.Err == nil && !d.withhold(rec.Ref) {
			d.record(rec.Ref, true, d.coord.Allows(), nil, recorded)
		} else {
			d.step(recorded)
		}
	})
}

// record goes on with ev, which says that the log has an epoch as complete or finished, when the
// journal has that too, and marks its manifest. Only for epochs that a user asked for ev waits for
// the marker, and not where rows wait for the next attempt, or would the longer for it.
//
// The periodic checkpoints of a job that may skip them get no markers. A restore by path finds them in the journal.
func (d *Driver) record(ref checkpoint.Ref, finished bool, allows control.Allowance, err error, ev checkpoint.Event) {
	if err != nil {
		d.step(ev)
		return
	}
	why := BeforeCommit
	if finished {
		why = BeforeFinish
	}
	d.insist(why, func() {
		switch {
		case ref.Kind == checkpoint.Periodic && allows.Has(control.AllowSkip):
			d.step(ev)
		case ref.Kind == checkpoint.Periodic,
			ref.Kind == checkpoint.OnDemand && (d.handing() || d.early != nil && d.next != nil && d.next.warming):
			d.mark(ref, finished, nil)
			d.step(ev)
		default:
			d.mark(ref, finished, func() { d.step(ev) })
		}
	})
}

func (d *Driver) mark(ref checkpoint.Ref, finished bool, then func()) {
	d.ask(func(id int) Effect { return Mark{id, ref, finished} }, func(a Done) {
		if a.Err != nil {
			d.note(Warn, "a marker is missing beside a manifest: the epoch can be restored here, but not by its path in other clusters", "epoch", ref.Epoch, "finished", finished, "err", a.Err)
		}
		if then != nil {
			then()
		}
	})
}

// markLast marks the periodic checkpoint that a job leaves behind when it ends, so that it can be restored from a copy
// of the pipeline's folder alone.
func (d *Driver) markLast(then func()) {
	last := d.pipe.Latest()
	switch {
	case last == nil || last.Kind != checkpoint.Periodic:
		then()
	case last.Finished:
		d.mark(last.Ref, false, nil)
		d.mark(last.Ref, true, then)
	default:
		d.mark(last.Ref, false, then)
	}
}

// request asks the Coordinator of a running attempt for an epoch; last: the attempt stops behind
// it. then is called with what came of it: a reference, or a reason why not.
func (d *Driver) request(kind checkpoint.Kind, last bool, then func(checkpoint.Ref, string)) {
	d.lastID++
	id := fmt.Sprint(d.lastID)
	d.requests[id] = then
	d.step(checkpoint.Request{ID: id, Kind: kind, Last: last})
}

func errorOf(reason string) error {
	if reason == "" {
		return nil
	}
	return errors.New(reason)
}
