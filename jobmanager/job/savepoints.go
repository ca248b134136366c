package job

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// A job waits for slots, or until it restarts. Nothing runs that could take a checkpoint or
// prepare a handover, and nothing has changed since the newest checkpoint: a savepoint says that
// one again, and another plan begins there at once.
//
// A job that waits may have output that is complete and not committed. Only an attempt commits
// it, so the job does not end before: finished means that all output is there.

// WhileWaiting is the Note that a job is changed, or a savepoint taken of it, though nothing runs.
const WhileWaiting = "done while the job waits"

// restartAs lets the next attempt of a job that waits be n.
func (d *Driver) restartAs(n *handover) {
	d.next = nil
	d.note(Info, WhileWaiting, "what", "another plan")
	d.end(ending{phase: fsm.Restarting, next: n})
}

// stopWaiting ends a job that waits behind a savepoint.
func (d *Driver) stopWaiting(ev Stop, e ending) {
	kind, why := checkpoint.Savepoint, ""
	switch {
	case ev.Rest:
		kind = checkpoint.Suspend
	case ev.Drain:
		why = "its sources cannot end before it does"
	}
	left := d.pipe.Uncommitted(d.job, d.avoid)
	if len(left) > 0 {
		why = fmt.Sprintf("the output of %s %d is committed when it does", left[0].Kind, left[0].Epoch)
	}
	if why != "" {
		d.reply(ev.ID, checkpoint.Ref{}, fmt.Errorf("job %s does not run, and %s: %s, then stop it", d.job.ID, why, d.wayOut()))
		return
	}
	d.sayAgain(kind, func(ref checkpoint.Ref, err error) {
		if err == nil && d.ending != nil {
			err = errSuperseded
		}
		if err != nil {
			d.reply(ev.ID, checkpoint.Ref{}, err)
			return
		}
		e.ref = ref
		if buffersRows(&d.job.Plan.Graph) {
			e.reason = "the job was not running, so rows may still wait for roll_interval: weir run publishes them"
		}
		d.end(e)
	})
}

// wayOut says how a job that waits comes to run.
func (d *Driver) wayOut() string {
	if _, err := d.place(d.job); err == nil {
		return "wait until it has restarted"
	}
	if !d.anySlots() {
		return "add task managers"
	}
	return fmt.Sprintf("add task managers, or let it run with fewer subtasks (weir rescale %s -p N)", d.job.Pipeline)
}

// anySlots reports whether a plan may be small enough.
func (d *Driver) anySlots() bool {
	return slices.ContainsFunc(d.opts.Nodes, func(n Node) bool { return n.Slots > 0 && !n.Drained })
}

// sayAgain makes an epoch of that kind which says what the newest one does. Output that waits to
// be committed stays with the epoch that named it first.
func (d *Driver) sayAgain(kind checkpoint.Kind, then func(checkpoint.Ref, error)) {
	last, from := d.pipe.Latest(), d.pipe.RestoreRef(d.job, d.avoid)
	why := ""
	switch {
	case d.stage != idle:
		why = "and copies what it starts from: ask again when it runs"
	case len(d.avoid) > 0:
		why = "and its newest checkpoint is damaged: " + d.wayOut()
	case last == nil || from == nil || *from != last.Ref:
		why = "and has no checkpoint yet: weir cancel ends it and loses nothing"
	case last.Kind == checkpoint.Final:
		why = "and all its input has ended: " + d.wayOut() + ", and it finishes"
	}
	if why != "" {
		then(checkpoint.Ref{}, fmt.Errorf("job %s does not run, %s", d.job.ID, why))
		return
	}
	d.note(Info, WhileWaiting, "what", kind, "of", last.Epoch)
	d.enter(recording)
	end := func(ref checkpoint.Ref, err error) {
		if err != nil {
			then(ref, err)
			d.rest()
			return
		}
		d.persist(BeforeReply, func(err error) {
			then(ref, err)
			d.rest()
		})
	}
	ok := func(next func(Done)) func(Done) {
		return func(a Done) {
			if a.Err != nil {
				end(checkpoint.Ref{}, fmt.Errorf("no %s was taken, the job waits on: %w", kind, a.Err))
				return
			}
			next(a)
		}
	}
	committed := len(d.pipe.Uncommitted(d.job, nil)) == 0
	d.ask(func(id int) Effect { return Load{id, last.Ref} }, ok(func(a Done) {
		m := *a.Manifest
		d.append(fsm.Command{Open: &fsm.OpenEpoch{Job: d.job.ID, Attempt: d.job.Attempt}}, ok(func(a Done) {
			m.Job, m.Attempt, m.Term, m.Epoch, m.Kind, m.TimeMicros, m.Origin = d.job.ID, d.pipe.Attempt, d.opts.Term, a.Result.Epoch, kind, d.now.UnixMicro(), nil
			m.Parts = slices.Clone(m.Parts)
			for i := range m.Parts {
				m.Parts[i].Commits = nil
			}
			d.ask(func(id int) Effect { return Publish{id, &m} }, ok(func(a Done) {
				ref := a.Ref
				d.append(fsm.Command{Complete: &fsm.CompleteEpoch{Job: d.job.ID, Attempt: d.job.Attempt, Ref: ref, Bytes: last.Bytes, Repeats: d.job.Replay != nil}}, ok(func(Done) {
					d.mark(ref, false, func() {
						if !committed {
							end(ref, nil)
							return
						}
						d.append(fsm.Command{Finish: &fsm.FinishEpoch{Pipeline: d.pipe.Name, Epoch: ref.Epoch}}, ok(func(Done) {
							d.mark(ref, true, func() { end(ref, nil) })
						}))
					})
				}))
			}))
		}))
	}))
}
