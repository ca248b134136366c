package job

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream/spi"
)

// The checkpoints machine takes each epoch of a running attempt through its two-phase commit. It owns the job's
// checkpoint.Coordinator, the counterpart of Flink's CheckpointCoordinator, which decides when the next step is due.
// This machine turns those decisions into messages, Raft entries and writes to the checkpoint store, and feeds the
// answers back.
//
//	state of an epoch  entered by       left when
//	opening            OpenEpoch        the Raft log has assigned its number
//	pending            Trigger          all subtasks have acknowledged it, or it is aborted
//	publishing         PublishManifest  its manifest is in the checkpoint store
//	completing         RecordComplete   the Raft log and then the journal have it as complete
//	committing         Commit           all sinks have committed its output
//	finishing          RecordFinished   the Raft log and, unless journal.go defers it, the journal have it as finished
//
// Invariants:
//   - sinks commit an epoch only after the Raft log and the journal have it as complete, so every recovery resumes
//     at or after visible output;
//   - writers are told that an epoch is finished only after the journal has that, so no recovery commits a
//     transaction again that a sink has forgotten;
//   - except for Stopped, the coordinator gets events only while the attempt is running.

type checkpoints struct {
	*env
	attempt interface {
		attemptView
		broadcast(func(control.To) control.Message)
		end(outcome)
	}
	handover interface {
		isActive() bool
		awaitsCheckpoint() bool
		removesSink() bool
		buildTrigger(checkpoint.Trigger) control.Trigger
		onEpochAborted(dataflow.Epoch)
	}
	failover interface {
		isActive() bool
		fail(control.Failed)
		onCheckpointComplete()
		finishRegionFailover() dataflow.Attempt
	}
	stopper interface {
		blocksNewEpochs() bool
		advance()
	}
	journal   *journal
	retention *retention
	clock     *jobClock

	coord      *checkpoint.Coordinator
	requests   map[string]func(checkpoint.Ref, string) // callbacks of requested epochs, by the coordinator's ID
	newestKind checkpoint.Kind                         // of the newest epoch
	completing dataflow.Epoch                          // the newest epoch that was proposed as complete
	inDoubt    bool                                    // see isInDoubt

	// The newest manifest that was written during a handover. The next attempt need not read it back.
	cachedRef checkpoint.Ref
	cached    *checkpoint.Manifest

	sources map[dataflow.OperatorID]sourceProgress // see stall.go
	sorted  sortedOutput                           // likewise
	loading firstLoad
}

// A checkpointView is how the other machines see the checkpoints. They must not step the coordinator themselves.
type checkpointView interface {
	coordinator() *checkpoint.Coordinator
	isCommitting() bool
}

func (c *checkpoints) coordinator() *checkpoint.Coordinator { return c.coord }

// isCommitting reports whether an epoch is complete, or about to be, and its output is not committed yet.
func (c *checkpoints) isCommitting() bool {
	return c.coord.Unfinished() > 0 || c.completing != 0 && c.completing == c.coord.Pending()
}

// isInDoubt reports whether a proposal to complete an epoch of this attempt has returned an error. The coordinator
// has aborted that epoch, but the Raft log may have it as complete.
func (c *checkpoints) isInDoubt() bool { return c.inDoubt }

// reset is called when the deployment changes its stage.
func (c *checkpoints) reset() { c.inDoubt = false }

// replaceCoordinator applies the checkpoint options of an upgraded job.
func (c *checkpoints) replaceCoordinator() {
	c.coord = checkpoint.NewCoordinator(c.job.Options.Checkpoint)
}

// start begins checkpointing for an attempt that has entered the stage running.
func (c *checkpoints) start(ev checkpoint.Deployed) {
	c.loading, c.sorted = firstLoad{}, sortedOutput{}
	c.step(ev)
}

// stop abandons the epochs of an attempt that ends, and fails the requests for new ones.
func (c *checkpoints) stop(reason string) {
	for _, e := range c.coord.Step(c.now, checkpoint.Stopped{Reason: reason}) {
		c.apply(e)
	}
}

// request asks a running attempt for an epoch. With last, the attempt ends after it. then is called with the epoch,
// or with the reason why it was not taken.
func (c *checkpoints) request(kind checkpoint.Kind, last bool, then func(ref checkpoint.Ref, failure string)) {
	id := fmt.Sprint(c.newID())
	c.requests[id] = then
	c.step(checkpoint.Request{ID: id, Kind: kind, Last: last})
}

// step passes an event to the coordinator, and carries out its effects.
func (c *checkpoints) step(ev checkpoint.Event) {
	if !c.attempt.isIn(running) {
		return
	}
	if ack, ok := ev.(checkpoint.Acked); ok {
		ev = c.clock.check(ack)
	}
	for _, e := range c.coord.Step(c.now, ev) {
		c.apply(e)
	}
	c.stopper.advance()
}

// apply carries out one effect of the coordinator.
func (c *checkpoints) apply(e checkpoint.Effect) {
	switch e := e.(type) {
	case checkpoint.OpenEpoch:
		c.open(e)
	case checkpoint.Probe:
		p := control.Probe{ID: e.ID, Finished: c.isDurablyFinished(e.ID.Since), Clock: c.epochClock()}
		c.attempt.broadcast(func(to control.To) control.Message { p.To = to; return p })
	case checkpoint.Skipped:
		c.journal.onCheckpointSkipped(c.coord.Allows())
	case checkpoint.Trigger:
		c.trigger(e)
	case checkpoint.PublishManifest:
		c.publish(e)
	case checkpoint.RecordComplete:
		c.complete(e)
	case checkpoint.NotifyComplete:
		c.failover.onCheckpointComplete()
		c.attempt.broadcast(func(to control.To) control.Message { return control.Complete{To: to, Epoch: e.Epoch} })
		c.log(Info, dataflow.CheckpointComplete, "epoch", e.Epoch, "attempt", e.Attempt)
	case checkpoint.Commit:
		to := c.address(c.committerNode(e.Sink))
		c.emit(Send{control.Commit{To: to, Epoch: e.Epoch, Sink: e.Sink, Handles: e.Handles}})
	case checkpoint.RecordFinished:
		c.finish(e)
	case checkpoint.NotifyFinished:
		if c.isDurablyFinished(e.Epoch) {
			c.notifyFinished(e.Epoch)
		}
		c.retention.onEpochFinished()
	case checkpoint.Abort:
		c.log(Warn, "checkpoint aborted", "epoch", e.Epoch, "reason", e.Reason)
		c.attempt.broadcast(func(to control.To) control.Message {
			return control.Abort{To: to, Epoch: e.Epoch, Reason: e.Reason}
		})
		c.handover.onEpochAborted(e.Epoch)
	case checkpoint.Start:
		as := c.failover.finishRegionFailover()
		c.attempt.broadcast(func(to control.To) control.Message { return control.Start{To: to, As: as} })
	case checkpoint.Fail:
		c.failover.fail(control.Failed{Reason: e.Reason, Stop: e.Stop})
	case checkpoint.Answer:
		then := c.requests[e.ID]
		if then != nil {
			delete(c.requests, e.ID)
			// The callback may end the attempt, so the coordinator's remaining effects must come first.
			c.afterEvent(func() { then(checkpoint.Ref{Epoch: e.Epoch, Kind: e.Kind, Key: e.Key}, e.Reason) })
		}
	case checkpoint.JobEnded:
		c.attempt.end(outcome{phase: fsm.Finished})
	default:
		panic(fmt.Sprintf("job: unhandled effect %T", e))
	}
}

// open gets the number of the next epoch from the Raft log.
func (c *checkpoints) open(e checkpoint.OpenEpoch) {
	if c.stopper.blocksNewEpochs() {
		return
	}
	c.newestKind = e.Kind
	c.journal.beforeOpen(func() {
		c.propose(fsm.Command{Open: &fsm.OpenEpoch{Job: c.job.ID, Attempt: e.Attempt}}, func(a Done) {
			c.step(checkpoint.Opened{Attempt: e.Attempt, Epoch: a.Result.Epoch, Err: a.Err})
		})
	})
}

// trigger tells the nodes to inject the barrier of an epoch.
func (c *checkpoints) trigger(e checkpoint.Trigger) {
	if c.isDurablyFinished(e.Complete) { // the first Finished may have been lost, and a sink may wait for it
		c.notifyFinished(e.Complete)
	}
	t := c.handover.buildTrigger(e)
	t.Flush, t.Targets = uint8(c.flushMode(e)), c.job.Targets
	t.Clock = c.epochClock()
	c.clock.expect(t.Clock)
	c.attempt.broadcast(func(to control.To) control.Message { t.To = to; return t })
}

// flushMode returns what the sinks must flush at a barrier. Only savepoints and an attempt's last epoch flush.
func (c *checkpoints) flushMode(t checkpoint.Trigger) spi.Flush {
	switch {
	case !t.Last && c.newestKind != checkpoint.Savepoint, !canFlush():
	case t.Last && c.handover.removesSink():
		return spi.FlushQueues
	case buffersRows(&c.job.Plan.Graph):
		return spi.FlushWriters
	}
	return spi.FlushNone
}

// epochClock returns the clock that an epoch would have now. It is final when all sources have ended.
func (c *checkpoints) epochClock() dataflow.Clock {
	p := &c.job.Plan
	reads := func(s dataflow.SubtaskID) bool {
		return !c.coord.HasEnded(s) && p.Graph.Operator(s.Chain).Kind == dataflow.KindSource
	}
	micros := c.clock.read(p)
	return dataflow.Clock{Micros: micros, Final: micros != 0 && !slices.ContainsFunc(p.Subtasks(), reads)}
}

// publish writes the manifest of an epoch that has all its parts.
func (c *checkpoints) publish(e checkpoint.PublishManifest) {
	m := &checkpoint.Manifest{
		Version: checkpoint.ManifestVersion, Pipeline: c.job.Pipeline, Job: c.job.ID, Attempt: e.Attempt,
		Term: c.opts.Term, Epoch: e.Epoch, Kind: e.Kind, TimeMicros: e.Opened.UnixMicro(), Pack: c.job.PackHash,
		Plan: c.job.Plan, States: c.pipe.States, Parts: e.Parts,
	}
	c.journal.onManifest(m)
	c.call(func(id int) Effect { return Publish{id, m} }, func(a Done) {
		if c.handover.isActive() {
			c.cachedRef, c.cached = a.Ref, m
		}
		c.step(checkpoint.Published{Epoch: e.Epoch, Ref: a.Ref, Err: a.Err})
	})
}

// cachedManifest returns the manifest of ref if it is the cached one, and otherwise nil.
func (c *checkpoints) cachedManifest(ref checkpoint.Ref) *checkpoint.Manifest {
	if c.cachedRef != ref {
		return nil
	}
	return c.cached
}

// takeCachedManifest is cachedManifest for the last reader. It empties the cache.
func (c *checkpoints) takeCachedManifest(ref checkpoint.Ref) *checkpoint.Manifest {
	m := c.cachedManifest(ref)
	c.cachedRef, c.cached = checkpoint.Ref{}, nil
	return m
}

// complete proposes the entry that makes an epoch complete.
func (c *checkpoints) complete(e checkpoint.RecordComplete) {
	if c.stopper.blocksNewEpochs() {
		return
	}
	c.completing = e.Ref.Epoch
	entry := &fsm.CompleteEpoch{Job: c.job.ID, Attempt: e.Attempt, Ref: e.Ref, Bytes: e.Bytes}
	c.propose(fsm.Command{Complete: entry}, func(a Done) {
		completed := checkpoint.Completed{Epoch: e.Ref.Epoch, Key: e.Ref.Key, Err: a.Err}
		if a.Err != nil {
			c.inDoubt = c.inDoubt || e.Attempt == c.job.Attempt
			c.step(completed)
			return
		}
		c.persistAndStep(e.Ref, false, e.Allows, completed)
	})
}

// committerNode returns the node of a sink's committer, which runs next to the sink's subtask 0.
func (c *checkpoints) committerNode(sink dataflow.OperatorID) string {
	chains, placed := c.job.Plan.Chains, c.attempt.current().placed
	i := slices.IndexFunc(chains, func(chain dataflow.Chain) bool { return slices.Contains(chain.Operators, sink) })
	for _, p := range placed {
		if i >= 0 && slices.Contains(p.Subtasks, dataflow.SubtaskID{Chain: chains[i].ID}) {
			return p.Node
		}
	}
	return placed[0].Node
}

// finish proposes the entry which says that all output of an epoch is committed.
func (c *checkpoints) finish(e checkpoint.RecordFinished) {
	c.propose(fsm.Command{Finish: &fsm.FinishEpoch{Pipeline: c.job.Pipeline, Epoch: e.Epoch}}, func(a Done) {
		recorded := checkpoint.FinishRecorded{Epoch: e.Epoch, Err: a.Err}
		rec := c.pipe.Record(e.Epoch)
		// Until the journal has the entry, a recovery commits the epoch again. The writers must allow that, which they
		// do not before they have started. Writers that start in a region failover would fence its transactions.
		mayDefer := c.coord.Allows().Has(control.AllowLateFinish) && !c.failover.isActive()
		if rec == nil || a.Err != nil || mayDefer && c.journal.deferFinished(rec.Ref) {
			c.step(recorded)
			return
		}
		c.persistAndStep(rec.Ref, true, c.coord.Allows(), recorded)
	})
}

// persistAndStep follows the Raft entry that makes an epoch complete or finished. It writes the journal and the
// epoch's marker, and passes ev to the coordinator.
func (c *checkpoints) persistAndStep(ref checkpoint.Ref, finished bool, allows control.Allowance, ev checkpoint.Event) {
	why := BeforeCommit
	if finished {
		why = BeforeFinish
	}
	c.journal.persistWithRetry(why, func() {
		switch {
		case ref.Kind == checkpoint.Periodic && allows.Has(control.AllowSkip):
			// A job that may skip checkpoints writes no marker. A restore by path finds the epoch in the journal.
			c.step(ev)
		case ref.Kind == checkpoint.Periodic, ref.Kind == checkpoint.OnDemand && c.handover.awaitsCheckpoint():
			// No user waits for this epoch's path, and commits or a handover would be delayed by the marker.
			writeMarker(c.env, ref, finished, nil)
			c.step(ev)
		default:
			writeMarker(c.env, ref, finished, func() { c.step(ev) })
		}
	})
}

// isDurablyFinished reports whether writers may be told that an epoch is finished.
func (c *checkpoints) isDurablyFinished(e dataflow.Epoch) bool {
	return e != 0 && c.coord.Finished(e) && !c.journal.hasDeferred()
}

func (c *checkpoints) notifyFinished(e dataflow.Epoch) {
	c.attempt.broadcast(func(to control.To) control.Message { return control.Finished{To: to, Epoch: e} })
}
