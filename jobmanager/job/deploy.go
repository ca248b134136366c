package job

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// deploy starts the next attempt from the newest complete epoch.
func (d *Driver) deploy() {
	reserved := d.reserved()
	if _, err := d.place(d.job); err != nil && reserved == 0 {
		d.retryAt = d.now.Add(d.opts.Times.BackoffMin)
		if d.now.Before(d.gather) || d.shrink() {
			return
		}
		d.coming = false
		why := err.Error()
		if d.anySlots() {
			why += fmt.Sprintf("; weir rescale %s -p N lowers the parallelism", d.job.Pipeline)
		}
		if d.lost != "" {
			why = fmt.Sprintf("task manager %s is lost, and %s", d.lost, why)
		}
		if d.job.Reason != why {
			d.note(Warn, "the job waits for slots", "reason", why)
			d.set(fsm.Restarting, why, nil)
		}
		return
	}
	d.enter(recording)
	d.append(fsm.Command{Attempt: &fsm.NewAttempt{Job: d.job.ID, Restart: !d.planned, Reserved: reserved}}, func(a Done) {
		if a.Err != nil {
			d.note(Error, "attempt was not recorded", "err", a.Err)
			d.retryAt = d.now.Add(d.opts.Times.BackoffMin)
		}
		if a.Err != nil || d.ending != nil || reserved != d.reserved() {
			d.forgo("")
			d.rest()
			return
		}
		d.confirms = reserved != 0
		if d.confirms {
			d.placed, d.holds, d.early = d.early.placed, d.early.held(), nil
		}
		d.planned = false
		d.enter(deploying)
		d.from, d.prepared = d.pipe.RestoreRef(d.job, d.avoid), false
		d.persistThen(BeforeDeploy, d.restore)
	})
}

// persistThen writes the journal for an attempt that is being deployed, which fails if that does.
func (d *Driver) persistThen(why Purpose, then func()) {
	next := d.still(func(a Done) {
		if a.Err != nil {
			d.failed(control.Failed{Reason: a.Err.Error()})
			return
		}
		then()
	})
	d.persist(why, func(err error) { next(Done{Err: err}) })
}

// restore deploys the attempt from d.from.
func (d *Driver) restore() {
	switch {
	case len(d.avoid) > 0 && (d.from == nil || d.from.Epoch < d.back || d.disposed(d.from)): // it would begin anew, or before committed output
		d.failed(control.Failed{Reason: "the checkpoint that the job was to fall back to was disposed of meanwhile", Stop: true})
		return
	case d.from == nil:
		d.send(nil)
		return
	}
	d.load(*d.from, func(m *checkpoint.Manifest) {
		if err := CheckRestore(m, &d.job.Plan, d.job.SkipState); err != nil {
			d.failed(control.Failed{Reason: "restore refused: " + err.Error(), Stop: true})
			return
		}
		d.prepared = len(m.Output()) > 0
		d.send(m)
	})
}

// send deploys what is restored from m, or starts afresh.
func (d *Driver) send(m *checkpoint.Manifest) {
	j := d.job
	msg := d.deployOf()
	msg.Restored, msg.Parts = d.origin(m)
	msg.Abandoned = d.abandoned(m)
	d.clock.observe(msg.Parts...)
	d.restored, d.regions, d.left, d.lagging = msg.Restored, nil, nil, nil
	msg.To, msg.Confirms = d.to(""), d.confirms
	if !d.confirms {
		var err error
		if d.placed, err = d.place(j); err != nil { // a node went meanwhile
			d.failed(control.Failed{Reason: err.Error()})
			return
		}
	} else {
		msg, d.holds = msg.Without(d.holds), nil
	}
	d.note(Info, "deploying", "attempt", j.Attempt, "restored", msg.Restored)
	d.sayDeploy(msg, d.placed)
}

// deployOf returns what every Deploy of the attempt says.
func (d *Driver) deployOf() control.Deploy {
	j := d.job
	return control.Deploy{Pipeline: j.Pipeline, Term: d.opts.Term, Pack: j.Pack, Params: j.Params, Settings: j.Settings,
		Plan: j.Plan, States: d.pipe.States, LastEpoch: d.pipe.Epoch, Trace: d.trace,
		Periodic: j.Options.Checkpoint.Interval >= 0, Clock: d.readClock(&j.Plan)}
}

// origin returns what subtasks are told of the checkpoint that they begin at, or of none.
func (d *Driver) origin(m *checkpoint.Manifest) (restored dataflow.Epoch, parts []dataflow.Part) {
	switch {
	case m != nil:
		return m.Committed(), m.Parts
	case d.job.Fresh: // sinks may have output of all epochs before
		return d.job.After, nil
	}
	return 0, nil
}

// sayDeploy tells each node its subtasks.
func (d *Driver) sayDeploy(msg control.Deploy, placed []Placement) {
	if len(placed) > 1 {
		msg.Peers, msg.SameBuild = peersOf(placed), d.sameBuild(placed)
	}
	for _, p := range placed {
		msg.Node, msg.Subtasks = p.Node, p.Subtasks
		d.do(Send{msg})
	}
}

// sameBuild reports whether all nodes of a placement run the job manager's binary.
func (d *Driver) sameBuild(placed []Placement) bool {
	return !slices.ContainsFunc(placed, func(p Placement) bool { return d.node(p.Node).Foreign })
}

func peersOf(placed []Placement) (peers []control.Peer) {
	for _, p := range placed {
		peers = append(peers, control.Peer{Node: p.Node, Subtasks: p.Subtasks})
	}
	return peers
}

// load reads a manifest that this attempt needs.
func (d *Driver) load(ref checkpoint.Ref, then func(*checkpoint.Manifest)) {
	last := d.last
	d.last = (written{})
	if last.manifest != nil && last.ref == ref {
		then(last.manifest)
		return
	}
	d.ask(func(id int) Effect { return Load{id, ref} }, d.still(func(a Done) {
		var corrupt *checkpoint.CorruptError
		switch {
		case errors.As(a.Err, &corrupt):
			msg := control.Failed{Reason: a.Err.Error(), Stop: true}
			if ref == *d.from {
				msg.Corrupt, d.prepared = corrupt.Object, true // it does not say what it committed
			}
			d.failed(msg)
		case a.Err != nil:
			d.failed(control.Failed{Reason: a.Err.Error()})
		default:
			then(a.Manifest)
		}
	}))
}

// ready is called when every subtask is restored. What is not committed is, before rows
// flow.
func (d *Driver) ready(states []dataflow.StateInfo) {
	d.append(fsm.Command{Schemas: &fsm.SetSchemas{Job: d.job.ID, Attempt: d.job.Attempt, States: states}}, d.still(func(a Done) {
		if a.Err != nil {
			d.failed(control.Failed{Reason: a.Err.Error()})
			return
		}
		d.unfinished(d.pipe.Uncommitted(d.job, d.avoid), nil)
	}))
}

// unfinished reads what the sinks prepared in the epochs of refs, and then lets the
// attempt run.
func (d *Driver) unfinished(refs []checkpoint.Ref, got []checkpoint.Unfinished) {
	if len(refs) == 0 {
		for _, rec := range d.pipe.Epochs { // what is passed over is done, so that retention lets it go
			if d.avoid[rec.Epoch] && !rec.Finished && !rec.Abandoned {
				got = append(got, checkpoint.Unfinished{Epoch: rec.Epoch})
			}
		}
		d.run(got)
		return
	}
	d.load(refs[0], func(m *checkpoint.Manifest) {
		handles := checkpoint.HandlesOf(m.Parts)
		maps.DeleteFunc(handles, func(op dataflow.OperatorID, _ []dataflow.CommitHandle) bool {
			return d.job.Plan.Graph.Operator(op) == nil
		})
		d.unfinished(refs[1:], append(got, checkpoint.Unfinished{Epoch: m.Epoch, Handles: handles}))
	})
}

// run lets the Coordinator start the attempt, once the log has it as running: that makes
// final where the job started.
func (d *Driver) run(unfinished []checkpoint.Unfinished) {
	attempt := d.job.Attempt
	deployed := checkpoint.Deployed{Attempt: attempt, Subtasks: d.job.Plan.Subtasks(), Unfinished: unfinished, Running: d.goesOn()}
	d.taken = nil
	begin := func(err error) {
		switch {
		case attempt != d.job.Attempt || d.stage != deploying:
		case err != nil:
			d.failed(control.Failed{Reason: err.Error()})
		default:
			d.enter(running)
			d.loading = firstLoad{}
			d.coming, d.confirms, d.ran = false, false, Layout{&d.job.Plan, d.placed}
			d.vacateAt, d.stays, d.lost = d.now, "", ""
			if d.job.Drain {
				d.set(fsm.Stopping, "draining", nil)
				d.sayDrain()
			}
			d.step(deployed)
			if len(d.lagging) > 0 {
				d.step(checkpoint.PutOff{For: d.opts.Times.CatchUp})
			}
		}
	}
	if d.job.Phase == fsm.Running { // it is taken over
		begin(nil)
	} else {
		d.set(fsm.Running, "", func(err error) {
			if err != nil {
				begin(err)
				return
			}
			d.persist(BeforeStart, begin)
		})
	}
}

// adopt copies what the job starts from under the pipeline's own prefix and records the
// copy as its first checkpoint. The savepoint cannot be disposed of meanwhile.
func (d *Driver) adopt() {
	d.enter(adopting)
	d.coming = false // that may take long
	j := d.job
	d.note(Info, "copying a savepoint", "from", j.Restore.Key, "epoch", j.Adopt)
	d.ask(func(id int) Effect { return Load{id, *j.Restore} }, d.still(func(a Done) {
		if a.Err != nil {
			d.notAdopted(a.Err)
			return
		}
		d.ask(func(id int) Effect { return Adopt{id, a.Manifest, *j.Restore, j.Adopt} }, d.still(func(a Done) {
			if a.Err != nil {
				d.notAdopted(a.Err)
				return
			}
			d.append(fsm.Command{Adopt: &fsm.Adopt{Job: j.ID, Ref: a.Ref, Bytes: a.Bytes}}, d.still(func(r Done) {
				if r.Err != nil {
					d.notAdopted(r.Err)
					return
				}
				d.mark(a.Ref, false, nil)
				d.enter(idle)
			}))
		}))
	}))
}

func (d *Driver) notAdopted(err error) {
	next := fsm.Restarting
	if errors.As(err, new(*checkpoint.CorruptError)) {
		next = fsm.Failed
	} else {
		d.note(Warn, "savepoint was not copied, it is tried again", "err", err)
	}
	d.end(ending{phase: next, reason: err.Error()})
}

// passOver gives up the epoch that the attempt was restored from because an object of it
// is corrupt, if that cannot lose or double anything: nothing of it was committed, or
// every sink takes duplicates.
func (d *Driver) passOver() error {
	if d.from == nil {
		return errors.New("there is no checkpoint to fall back from")
	}
	avoid := maps.Clone(d.avoid)
	if avoid == nil {
		avoid = map[dataflow.Epoch]bool{}
	}
	avoid[d.from.Epoch] = true
	j := d.job
	if d.from.Epoch <= j.After && !j.Elsewhere() { // the one before it may be of another history
		return fmt.Errorf("epoch %d was taken by an earlier job: say with --restore which older one to go on from", d.from.Epoch)
	}
	to := d.pipe.RestoreRef(j, avoid)
	if to == nil || d.disposed(to) || to == j.Restore && (j.Adopt != 0 || avoid[to.Epoch]) { // an adopted one is gone, its origin is not ours
		return fmt.Errorf("there is no checkpoint before epoch %d to fall back to", d.from.Epoch)
	}
	committed, next := "", to.Epoch+1
	for avoid[next] && next < d.from.Epoch { // they were passed over already
		next++
	}
	switch {
	case allAtLeastOnce(&j.Plan.Graph):
	case d.prepared:
		committed = fmt.Sprintf("epoch %d", d.from.Epoch)
	case next != d.from.Epoch: // one that is not kept any more
		committed = fmt.Sprintf("an epoch between %d and %d", to.Epoch, d.from.Epoch)
	}
	if committed != "" {
		return fmt.Errorf("%s may already be committed to a sink, so falling back to epoch %d would double its output: restore the object, or start a savepoint of a copy of the tables", committed, to.Epoch)
	}
	d.avoid, d.back = avoid, to.Epoch
	d.append(fsm.Command{FallBack: &fsm.FallBack{Job: j.ID, Attempt: j.Attempt, Epoch: to.Epoch}}, nil) // so that nobody disposes of it
	d.note(Warn, "falling back to the checkpoint before", "corrupt", d.from.Epoch, "epoch", to.Epoch)
	return nil
}

// disposed reports that ref is the savepoint that the job began at, and was given up since: a
// sweep may delete its objects at any time.
func (d *Driver) disposed(ref *checkpoint.Ref) bool {
	return ref == d.job.Restore && d.job.Adopt == 0 && d.pipe.Record(ref.Epoch) == nil
}

func allAtLeastOnce(g *dataflow.Graph) bool {
	return !slices.ContainsFunc(g.Operators, func(op dataflow.Operator) bool {
		if op.Kind != dataflow.KindSink {
			return false
		}
		guarantee := op.Connector.Options["guarantee"]
		return guarantee != "at_least_once" && guarantee != "none"
	})
}
