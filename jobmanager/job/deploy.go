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

// This file is the part of the deployment machine (deployment.go) that starts an attempt. Each step waits for the
// answer to the one before:
//
//	deploy           the Raft log assigns the attempt's number, and the journal records it
//	loadAndDeploy    the manifest of the newest checkpoint is read and checked against the plan
//	sendDeploy       each node restores its subtasks, and answers Ready
//	onReady          the Raft log records the schemas of the state
//	loadUncommitted  the manifests of complete epochs with uncommitted output are read
//	start            the Raft log and the journal record the job as running, and the coordinator takes over
//
// Invariants:
//   - no node is told to deploy an attempt before its number is durable, so the number is never reused and can fence;
//   - the coordinator, which lets rows flow, is given all uncommitted output of earlier attempts to commit first.
//
// An error in any step after the first goes to the failover machine, like a failure of a subtask.

// deploy starts the next attempt from the newest complete epoch. It promotes the standby attempt of a handover if
// that is still usable.
func (d *deployment) deploy() {
	standby := d.handover.checkStandby()
	if _, err := d.placer.placeAnywhere(d.job); err != nil && standby == 0 {
		d.waitForSlots(err)
		return
	}
	d.enter(recording)
	c := &fsm.NewAttempt{Job: d.job.ID, Restart: !d.planned, Reserved: standby}
	d.propose(fsm.Command{Attempt: c}, func(a Done) {
		if a.Err != nil {
			d.log(Error, "attempt was not recorded", "err", a.Err)
			d.retryAt = d.now.Add(d.opts.Times.BackoffMin)
		}
		// While the entry was applied, the job may have been told to end, or the standby may have been lost.
		if a.Err != nil || d.outcome != nil || standby != d.handover.checkStandby() {
			d.handover.cancelStandby("")
			d.becomeIdle()
			return
		}
		d.fromStandby = standby != 0
		if d.fromStandby {
			d.placed, d.standbyParts = d.handover.promoteStandby()
		}
		d.planned = false
		d.enter(deploying)
		d.restoredFrom, d.restoredOutput = d.restore.newest(), false
		next := d.ifUnchanged(func(a Done) {
			if a.Err != nil {
				d.failover.fail(control.Failed{Reason: a.Err.Error()})
				return
			}
			d.loadAndDeploy()
		})
		d.journal.persist(BeforeDeploy, func(err error) { next(Done{Err: err}) })
	})
}

// waitForSlots keeps a job idle that cannot be placed, and records the reason once.
func (d *deployment) waitForSlots(err error) {
	d.retryAt = d.now.Add(d.opts.Times.BackoffMin)
	if d.now.Before(d.claimUntil) || d.scaleDownToFit() {
		return
	}
	d.startsSoon = false
	why := err.Error()
	if slices.ContainsFunc(d.opts.Nodes, takesSubtasks) {
		why += fmt.Sprintf("; weir rescale %s -p N lowers the parallelism", d.job.Pipeline)
	}
	if d.lostNode != "" {
		why = fmt.Sprintf("task manager %s is lost, and %s", d.lostNode, why)
	}
	if d.job.Reason != why {
		d.log(Warn, "the job waits for slots", "reason", why)
		d.setPhase(fsm.Restarting, why, nil)
	}
}

// loadAndDeploy deploys the attempt from d.restoredFrom, if the plan can restore that.
func (d *deployment) loadAndDeploy() {
	switch {
	case d.restore.missesFallback(d.restoredFrom):
		const reason = "the checkpoint that the job was to fall back to was disposed of meanwhile"
		d.failover.fail(control.Failed{Reason: reason, Stop: true})
	case d.restoredFrom == nil:
		d.sendDeploy(nil)
	default:
		d.loadOrFail(*d.restoredFrom, func(m *checkpoint.Manifest) {
			if err := CheckRestore(m, &d.job.Plan, d.job.SkipState); err != nil {
				d.failover.fail(control.Failed{Reason: "restore refused: " + err.Error(), Stop: true})
				return
			}
			d.restoredOutput = len(m.Output()) > 0
			d.sendDeploy(m)
		})
	}
}

// loadOrFail reads a manifest that the attempt cannot start without.
func (d *deployment) loadOrFail(ref checkpoint.Ref, then func(*checkpoint.Manifest)) {
	cached := d.checkpoints.takeCachedManifest(ref)
	if cached != nil {
		then(cached)
		return
	}
	d.loadManifest(ref, d.ifUnchanged(func(a Done) {
		var corrupt *checkpoint.CorruptError
		switch {
		case errors.As(a.Err, &corrupt):
			f := control.Failed{Reason: a.Err.Error(), Stop: true}
			if ref == *d.restoredFrom {
				// A fallback may be possible. The manifest cannot tell whether it had output, so assume that it had.
				f.Corrupt, d.restoredOutput = corrupt.Object, true
			}
			d.failover.fail(f)
		case a.Err != nil:
			d.failover.fail(control.Failed{Reason: a.Err.Error()})
		default:
			then(a.Manifest)
		}
	}))
}

// skipCorruptCheckpoint makes the next attempt start from the checkpoint before this one's, or says why it must not.
func (d *deployment) skipCorruptCheckpoint() error {
	return d.restore.fallBack(d.restoredFrom, d.restoredOutput)
}

// sendDeploy tells the nodes to restore m, or to start without state if m is nil.
func (d *deployment) sendDeploy(m *checkpoint.Manifest) {
	msg := d.baseDeploy()
	msg.Restored, msg.Parts = d.restore.contentOf(m)
	msg.Abandoned = abandonedEpoch(d.job, d.pipe, m)
	d.clock.observe(msg.Parts...)
	d.restoredEpoch, d.regions, d.evicted, d.lagging = msg.Restored, nil, nil, nil
	msg.To, msg.Confirms = d.address(""), d.fromStandby
	if d.fromStandby {
		msg, d.standbyParts = msg.Without(d.standbyParts), nil
	} else {
		var err error
		d.placed, err = d.placer.placeAnywhere(d.job)
		if err != nil { // a node has left since deploy checked
			d.failover.fail(control.Failed{Reason: err.Error()})
			return
		}
	}
	d.log(Info, "deploying", "attempt", d.job.Attempt, "restored", msg.Restored)
	sendToPlacement(d.env, msg, d.placed)
}

// baseDeploy returns the fields that every Deploy of the attempt has.
func (d *deployment) baseDeploy() control.Deploy {
	j := d.job
	return control.Deploy{
		Pipeline: j.Pipeline, Term: d.opts.Term, Pack: j.Pack, Params: j.Params, Settings: j.Settings,
		Plan: j.Plan, States: d.pipe.States, LastEpoch: d.pipe.Epoch, Trace: d.failover.wantsTrace(),
		Periodic: j.Options.Checkpoint.Interval >= 0, Clock: d.clock.read(&j.Plan),
	}
}

// relocationDeploy returns the Deploy that replaces a region failover's Halt for a node that also gets new subtasks.
func (d *deployment) relocationDeploy(halt control.Halt) control.Deploy {
	msg := d.baseDeploy()
	msg.To, msg.Restored, msg.Takes, msg.Regions = halt.To, d.restoredEpoch, &halt, d.regions
	msg.Subtasks = d.placed[indexOfNode(d.placed, halt.Node)].Subtasks
	return msg
}

// sendToPlacement sends each node a copy of msg that lists its own subtasks.
func sendToPlacement(e *env, msg control.Deploy, placed []Placement) {
	if len(placed) > 1 {
		msg.Peers = peersOf(placed)
	}
	for _, p := range placed {
		msg.Node, msg.Subtasks = p.Node, p.Subtasks
		e.emit(Send{msg})
	}
}

func peersOf(placed []Placement) (peers []control.Peer) {
	for _, p := range placed {
		peers = append(peers, control.Peer{Node: p.Node, Subtasks: p.Subtasks})
	}
	return peers
}

// onReady handles a node's report that its subtasks are restored.
func (d *deployment) onReady(m control.Ready) {
	if d.stage != deploying {
		return
	}
	if m.Behind && !d.answered[m.Node] {
		d.lagging = append(d.lagging, m.Node)
	}
	d.schemas = mergeSchemas(d.schemas, m.States)
	if !d.recordAnswer(m.Node) {
		return
	}
	d.regions = m.Regions
	c := &fsm.SetSchemas{Job: d.job.ID, Attempt: d.job.Attempt, States: slices.Clone(d.schemas)}
	d.propose(fsm.Command{Schemas: c}, d.ifUnchanged(func(a Done) {
		if a.Err != nil {
			d.failover.fail(control.Failed{Reason: a.Err.Error()})
			return
		}
		d.loadUncommitted(d.restore.uncommitted(), nil)
	}))
}

// loadUncommitted reads, one manifest at a time, what the sinks prepared in the epochs of refs. Then it starts the
// attempt.
func (d *deployment) loadUncommitted(refs []checkpoint.Ref, loaded []checkpoint.Unfinished) {
	if len(refs) == 0 {
		d.start(append(loaded, d.restore.skippedUnfinished()...))
		return
	}
	d.loadOrFail(refs[0], func(m *checkpoint.Manifest) {
		handles := checkpoint.HandlesOf(m.Parts)
		maps.DeleteFunc(handles, func(op dataflow.OperatorID, _ []dataflow.CommitHandle) bool {
			return d.job.Plan.Graph.Operator(op) == nil // a removed sink has no committer
		})
		d.loadUncommitted(refs[1:], append(loaded, checkpoint.Unfinished{Epoch: m.Epoch, Handles: handles}))
	})
}

// start hands the attempt to the coordinator, once the Raft log and the journal have the job as running. That entry
// makes it final which checkpoint the job has started from.
func (d *deployment) start(unfinished []checkpoint.Unfinished) {
	attempt := d.job.Attempt
	deployed := checkpoint.Deployed{
		Attempt: attempt, Subtasks: d.job.Plan.Subtasks(), Unfinished: unfinished, Running: d.takenOverProgress(),
	}
	d.wasStarted = false
	begin := func(err error) {
		switch {
		case attempt != d.job.Attempt || d.stage != deploying: // the attempt has ended meanwhile
		case err != nil:
			d.failover.fail(control.Failed{Reason: err.Error()})
		default:
			d.enter(running)
			d.startsSoon, d.fromStandby, d.lostNode = false, false, ""
			d.placer.onStart(d.placed)
			d.onStart()
			if d.job.Drain { // a drain outlasts restarts and leaders
				d.setPhase(fsm.Stopping, "draining", nil)
				d.sendDrain()
			}
			d.checkpoints.start(deployed)
			if len(d.lagging) > 0 {
				// A barrier would queue behind the backlog of the key groups that moved, and its alignment would
				// block all other key groups meanwhile. So periodic checkpoints wait for onCaughtUp.
				d.checkpoints.step(checkpoint.Postpone{For: d.opts.Times.CatchUp})
			}
		}
	}
	if d.job.Phase == fsm.Running { // a takeover
		begin(nil)
		return
	}
	d.setPhase(fsm.Running, "", func(err error) {
		if err != nil {
			begin(err)
			return
		}
		d.journal.persist(BeforeStart, begin)
	})
}

// onCaughtUp handles a node's report that it has worked off the backlog of the key groups that moved.
func (d *deployment) onCaughtUp(node string) {
	before := len(d.lagging)
	d.lagging = slices.DeleteFunc(d.lagging, func(o string) bool { return o == node })
	if before > 0 && len(d.lagging) == 0 {
		d.checkpoints.step(checkpoint.Postpone{})
	}
}

// adoptSavepoint copies the savepoint that the job starts from under the pipeline's own prefix, and records the copy
// as its first checkpoint. So a job never runs on objects that another pipeline or cluster may delete.
func (d *deployment) adoptSavepoint() {
	d.enter(adopting)
	d.startsSoon = false // the copy may take long
	j := d.job
	d.log(Info, "copying a savepoint", "from", j.Restore.Key, "epoch", j.Adopt)
	onSuccess := func(then func(Done)) func(Done) {
		return d.ifUnchanged(func(a Done) {
			switch {
			case a.Err == nil:
				then(a)
			case errors.As(a.Err, new(*checkpoint.CorruptError)):
				d.end(outcome{phase: fsm.Failed, reason: a.Err.Error()})
			default:
				d.log(Warn, "savepoint was not copied, it is tried again", "err", a.Err)
				d.end(outcome{phase: fsm.Restarting, reason: a.Err.Error()})
			}
		})
	}
	d.loadManifest(*j.Restore, onSuccess(func(a Done) {
		d.call(func(id int) Effect { return Adopt{id, a.Manifest, *j.Restore, j.Adopt} }, onSuccess(func(a Done) {
			d.propose(fsm.Command{Adopt: &fsm.Adopt{Job: j.ID, Ref: a.Ref, Bytes: a.Bytes}}, onSuccess(func(Done) {
				writeMarker(d.env, a.Ref, false, nil)
				d.enter(idle)
			}))
		}))
	}))
}

// mergeSchemas adds the state schemas that one more node has reported, and keeps the longer history of each state.
// During a rolling upgrade they may differ. It merges by index, because all nodes list the states in the order of
// their Deploy.
func mergeSchemas(all, reported []dataflow.StateInfo) []dataflow.StateInfo {
	if len(all) == 0 {
		return slices.Clone(reported)
	}
	for i, s := range reported[:min(len(all), len(reported))] {
		if len(s.Schemas) > len(all[i].Schemas) {
			all[i] = s
		}
	}
	return all
}
