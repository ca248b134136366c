package subtask

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/stream/spi"
)

// This file takes a subtask's share of a checkpoint, like Flink's SubtaskCheckpointCoordinator. An epoch is the id of
// a checkpoint, and the share is called a part. A commit handle describes output that a sink has prepared for the
// two-phase commit.
//
//	Trigger, or the barrier has arrived on all inputs: the epoch is due
//	takeSnapshot       records source positions, freezes state, lets sinks prepare, forwards the barrier
//	Written, Prepared  the state file and the sinks are done, in the background, while rows flow again
//	ack                the part goes to the job manager
//	Complete           all parts are in a manifest, so sinks may commit
//	Finished           all sinks have committed
//
// An epoch can be aborted or declined at any step before Complete. The job then keeps running, unless an operator was
// already handed over (move.go).
//
// Invariants:
//   - A snapshot is taken only while no row is queued in the chain, so it holds exactly the effect of the rows before
//     the barrier.
//   - At most one snapshot is pending. A barrier that finds the snapshot of an earlier epoch pending is declined.
//   - An acknowledgement lists every file of the store, and every commit handle that no complete epoch is known to
//     contain. The state and output of an aborted epoch thus become part of the next one, and nothing is lost.
//   - An acknowledgement never repeats a handle of an epoch that is known to be complete, which could commit that
//     output twice.

// epochState is the checkpoint state of a Machine.
type epochState struct {
	lastSnapshot   dataflow.Epoch // newest epoch that was snapshotted or declined, or Config.LastEpoch
	dueEpoch       dataflow.Epoch // aligned, and snapshotted as soon as the chain is drained; 0: none
	triggeredEpoch dataflow.Epoch // triggered; becomes due if the inputs end before its barrier arrives
	completed      dataflow.Epoch // newest epoch known to be complete
	committed      dataflow.Epoch // newest epoch that all sinks are known to have committed

	flushEpoch dataflow.Epoch // the newest epoch that asks sinks to flush
	flush      spi.Flush
	microBatch microBatch

	pending       *snapshot                                // being written or prepared; nil: none
	handles       []pendingHandle                          // to include in the next ack
	positions     map[dataflow.Epoch][]dataflow.SplitState // source positions of epochs that may still complete
	droppedEpochs map[dataflow.Epoch]bool                  // only in tests; see dropIfAckChainOff

	seqEpoch dataflow.Epoch // epoch of the newest state file
	seq      int            // number of the next file within seqEpoch

	endEpoch dataflow.Epoch // first epoch whose snapshot contains the end of input
	endBegun bool           // some operator's End was called, so snapshots wait until all have ended
}

// A pendingHandle is a commit handle that no complete epoch is known to contain.
type pendingHandle struct {
	dataflow.CommitHandle
	acked dataflow.Epoch // first ack that carried it; 0: none yet
}

// A snapshot is frozen state that is being written, for a checkpoint or for a spill.
type snapshot struct {
	epoch           dataflow.Epoch
	spill           bool // it only frees memory, and is not acknowledged
	part            dataflow.Part
	source          spi.Progress // of the source, at the barrier
	idleAt          int64        // Machine.idleAt at the barrier
	ops             []int        // the index of the operator of each element of frozen
	frozen          []spi.Frozen
	writing         bool  // Effects.Write has not responded yet
	syncNanos       int64 // time for which it kept the subtask from processing rows
	pendingPrepares int   // sinks that have not responded yet
	aborted         bool  // the epoch was aborted or declined, so no ack is sent
	reported        bool  // it was reported as a handover's final snapshot, which fixed part.Files
}

// writerState is the checkpoint state of one sink.
type writerState struct {
	state        []byte // Prepared.Writer of the last successful Prepare
	preparedLast bool   // its last rows are prepared, so it is not asked again

	failedPrepares int // in a row
}

// prepareTries is how many epochs in a row a sink may fail to prepare before the attempt fails. A broken writer
// normally reports its error in Write, but no further row may arrive to cause that call.
const prepareTries = 3

// Trigger starts the checkpoint of epoch e. A source, or a subtask whose inputs have ended, snapshots as soon as it
// can. Any other subtask waits for the barrier, or for its inputs to end.
//
// The caller must first have called Complete for the newest complete epoch. Otherwise the ack would repeat handles of
// that epoch, and they could be committed twice.
func (m *Machine) Trigger(e dataflow.Epoch) {
	if e <= m.lastSnapshot {
		return
	}
	m.unproven.Since = 0 // a trigger proves that the cluster still owns the pipeline; see probe.go
	m.failIfHandedOver()
	if m.src != nil || m.phase != running || m.align.Live() == 0 {
		m.dueEpoch = max(m.dueEpoch, e)
		return
	}
	m.triggeredEpoch = max(m.triggeredEpoch, e)
}

// Flush records what an epoch asks of sinks that buffer rows across checkpoints. It must be called before the
// snapshot of that epoch.
func (m *Machine) Flush(e dataflow.Epoch, flush spi.Flush) {
	if flush != spi.FlushNone && e >= m.flushEpoch {
		m.flushEpoch, m.flush = e, flush
	}
}

func (m *Machine) flushOf(e dataflow.Epoch) spi.Flush {
	if e != m.flushEpoch {
		return spi.FlushNone
	}
	return m.flush
}

// Abort cancels an epoch, at any step. The files and handles that were made for it go into the next part.
func (m *Machine) Abort(e dataflow.Epoch) {
	m.align.Abort(e)
	// The handover is cancelled. This attempt can continue only if it still has its operator.
	if m.moveEpoch == e {
		m.failIfHandedOver()
	}
	if m.handoverEpoch == e {
		m.handoverEpoch, m.suspendedUntil = 0, 0
	}
	if m.dueEpoch == e {
		m.dueEpoch = 0
	}
	if m.triggeredEpoch == e {
		m.triggeredEpoch = 0
	}
	if m.pending != nil && !m.pending.spill && m.pending.epoch == e {
		m.pending.aborted = true // it stays pending until its background work has returned
	} else if e <= m.lastSnapshot && e > m.completed {
		m.dropIfAckChainOff(e)
	}
	delete(m.positions, e)
}

// Complete records that the checkpoint of e is complete. The handles that its ack carried are in its manifest, so
// later acks omit them.
func (m *Machine) Complete(e dataflow.Epoch) {
	if e <= m.completed {
		return
	}
	m.completed = e
	m.stopClockIfFinal(e)
	m.maybeStopTracing(m.firstWithRows != 0 && e >= m.firstWithRows)
	m.handles = slices.DeleteFunc(m.handles, func(h pendingHandle) bool { return h.acked != 0 && h.acked <= e })
	if m.cfg.Store != nil {
		m.cfg.Store.Completed(e)
	}
	for _, o := range m.ops {
		if w, ok := o.cfg.Writer.(spi.Bounded); ok {
			was := m.enter(o.i)
			w.Completed(e)
			m.leave(was)
		}
	}
	if at, ok := m.positions[e]; ok && m.src != nil && m.src.reader != nil {
		was := m.enter(0)
		m.src.reader.Completed(e, at)
		m.leave(was)
	}
	maps.DeleteFunc(m.positions, func(k dataflow.Epoch, _ []dataflow.SplitState) bool { return k <= e })
}

// Finished records that every sink of the job has committed epoch e.
func (m *Machine) Finished(e dataflow.Epoch) {
	m.committed = max(m.committed, e)
	for _, o := range m.ops {
		if o.cfg.Writer != nil {
			was := m.enter(o.i)
			o.cfg.Writer.Finished(e)
			m.leave(was)
		}
	}
	m.moveCommitted = m.moveCommitted || m.handedOver && e >= m.moveEpoch
	if m.phase == ended && m.endEpoch != 0 && m.endEpoch <= e {
		m.phase = finished
		m.fx.Ended(false)
	}
}

// receiveBarrier consumes the barrier at the front of input i.
func (m *Machine) receiveBarrier(i int) {
	it := *m.ins[i].recv.Head()
	m.ins[i].pop(nil)
	e := it.Epoch
	// A barrier can overtake the job manager's messages, so it carries all that must be known before the snapshot.
	m.Complete(it.Complete)
	if it.Moves {
		m.Move(e)
	}
	m.Flush(e, it.Flush)
	m.OrderClock(e, it.Clock)
	m.microBatch.receiveBarrier(e, it.Behind)
	done, superseded := m.align.Barrier(i, e)
	if superseded != 0 {
		m.decline(superseded, fmt.Errorf("epoch %d came before it was aligned", e))
	}
	if done {
		m.dueEpoch = e
	}
}

func (m *Machine) decline(e dataflow.Epoch, why error) {
	m.lastSnapshot = max(m.lastSnapshot, e)
	m.fx.Declined(e, why)
}

// takeSnapshot is the synchronous phase of the checkpoint that is due. No row may be queued in the chain.
func (m *Machine) takeSnapshot() {
	e := m.dueEpoch
	m.dueEpoch = 0
	if e <= m.lastSnapshot {
		return
	}
	if m.pending != nil {
		m.decline(e, fmt.Errorf("%w: epoch %d", dataflow.ErrStillOpen, m.pending.epoch))
		return
	}
	m.lastSnapshot, m.beforeFirstBarrier, m.changed, m.unproven.Since = e, false, false, 0
	begin := m.cfg.Monotonic()
	snap := &snapshot{epoch: e, idleAt: m.idleAt(), part: dataflow.Part{
		Subtask: m.cfg.Subtask, Groups: m.cfg.Groups, Finished: m.phase >= ended, Clock: m.clock.Clock,
		Operators: map[dataflow.OperatorID]dataflow.OpState{},
	}}
	if m.phase >= ended && m.endEpoch == 0 {
		m.endEpoch = e
	}
	if m.src != nil {
		st := m.src.snapshot()
		if m.positions == nil {
			m.positions = map[dataflow.Epoch][]dataflow.SplitState{}
		}
		m.positions[e] = st.Splits
		m.suspendIfHandingOver(e)
		snap.source = m.src.progress()
		snap.part.Operators[m.ops[0].cfg.Name] = st
		failpoint.Hit(failpoint.OffsetsSnapshotted, failpoint.Int("epoch", int64(e)), failpoint.Str("subtask", m.cfg.Subtask.String()))
	}
	behind := m.endBatch(e)
	for _, o := range m.ops {
		st := snap.part.Operators[o.cfg.Name]
		// This is lower than o.reached while asynchronous calls hold the watermark back.
		st.Watermark = o.forwarded
		st.Loose, st.Rate = o.inFlightRows(), o.sinkRate()
		// The calls of these rows may return without output. The next part would still differ, so it is not skipped.
		m.changed = m.changed || len(st.Loose) > 0
		st.Unmatched = o.cfg.Unmatched + o.unmatched
		if o.cfg.Runner != nil && o.finiteTarget > o.reached {
			// The barrier is passing between two timers, and the rest must fire after a restore. dataflow.MaxTime is
			// not recorded, because the inputs send it again when they end.
			st.Target = o.finiteTarget
		}
		if o.cfg.Runner != nil {
			st.Extra = o.cfg.Runner.Extra()
		}
		if r, ok := o.cfg.Runner.(spi.Converter); ok {
			st.Layout = r.Layout()
		}
		if r, ok := o.cfg.Runner.(spi.Sharer); ok {
			st.Shared = dataflow.SharedState{Name: o.cfg.Shares, Data: r.Shared()}
		}
		snap.part.Operators[o.cfg.Name] = st
	}
	if !m.freezeState(snap) {
		return
	}
	failpoint.Hit(failpoint.PartFrozen, failpoint.Int("epoch", int64(e)), failpoint.Str("subtask", m.cfg.Subtask.String()))
	m.pending = snap
	m.prepareSinks(snap)
	for _, out := range m.outs {
		out.broadcast(channel.Item{
			Kind: channel.Barrier, Epoch: e, Complete: m.completed, Moves: e == m.moveEpoch, Flush: m.flushOf(e),
			Clock: m.clockOf(e), Behind: behind,
		})
	}
	m.writeState(snap)
	m.handOverOperator(snap)
	snap.syncNanos += m.cfg.Monotonic() - begin
	m.finishSnapshot() // acknowledges at once if there is no background work
}

// freezeState freezes the changed state of all runners, without copying it. It reports whether that succeeded.
func (m *Machine) freezeState(snap *snapshot) bool {
	for _, o := range m.ops {
		if o.cfg.Runner == nil {
			continue
		}
		was := m.enter(o.i)
		f, err := o.cfg.Runner.Freeze()
		m.leave(was)
		if err != nil {
			m.fail(o.i, err)
			return false
		}
		if f != nil {
			snap.ops = append(snap.ops, o.i)
			snap.frozen = append(snap.frozen, f)
		}
	}
	return true
}

// prepareSinks starts the first phase of the two-phase commit in each sink. Prepared receives the responses.
func (m *Machine) prepareSinks(snap *snapshot) {
	for i, o := range m.ops {
		if o.cfg.Writer == nil || o.writer.preparedLast {
			continue
		}
		snap.pendingPrepares++
		e := snap.epoch
		was := m.enter(i)
		if o.cfg.Flusher != nil {
			o.cfg.Flusher.BeforePrepare(m.flushOf(e), o.forwarded)
		}
		o.cfg.Writer.Prepare(e, m.phase >= ended, func(p spi.Prepared, err error) { m.fx.Prepared(i, e, p, err) })
		m.leave(was)
	}
}

// writeState starts to write the frozen state to one file.
func (m *Machine) writeState(snap *snapshot) {
	if len(snap.frozen) == 0 {
		return
	}
	if m.cfg.Store == nil {
		m.fail(snap.ops[0], errNoStore)
		return
	}
	// Spills and the checkpoint that follows them can share an epoch, so the files of an epoch are numbered.
	if snap.epoch != m.seqEpoch {
		m.seqEpoch, m.seq = snap.epoch, 0
	}
	snap.writing = true
	m.fx.Write(snap.epoch, m.seq, snap.frozen)
	m.seq++
}

// Written receives the result of Effects.Write.
func (m *Machine) Written(err error) {
	snap := m.pending
	if snap == nil || !snap.writing || m.err != nil {
		return
	}
	snap.writing = false
	begin := m.cfg.Monotonic()
	for k, f := range snap.frozen {
		was := m.enter(snap.ops[k])
		f.Done(err)
		m.leave(was)
	}
	snap.frozen = nil
	snap.syncNanos += m.cfg.Monotonic() - begin
	if err != nil {
		// A checkpoint can be declined, but without the spill the subtask cannot stay within its memory.
		if snap.spill {
			m.fail(-1, fmt.Errorf("state that had to leave memory cannot be written: %w", err))
			return
		}
		// A full disk may get room, but a folder that was removed or locked needs a restore, here or on another node.
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
			m.fail(-1, fmt.Errorf("its local state is lost: %w", err))
			return
		}
		m.declineSnapshot(snap, fmt.Errorf("state cannot be written: %w", err))
	}
	m.finishSnapshot()
}

// Prepared receives what the sink with index op has prepared for epoch e.
func (m *Machine) Prepared(op int, e dataflow.Epoch, p spi.Prepared, err error) {
	snap := m.pending
	if snap == nil || snap.epoch != e || snap.pendingPrepares == 0 || m.err != nil {
		return
	}
	snap.pendingPrepares--
	o := m.ops[op]
	if err != nil {
		if errors.Is(err, spi.ErrStop) {
			m.fail(op, err)
			return
		}
		o.writer.failedPrepares++
		if o.writer.failedPrepares >= prepareTries {
			// A writer that has lost rows can never prepare again. Only a restore brings those rows back.
			m.fail(op, fmt.Errorf("it could not prepare %d epochs in a row: %w", o.writer.failedPrepares, err))
			return
		}
		m.declineSnapshot(snap, fmt.Errorf("operator %q: prepare: %w", o.cfg.Name, err))
	} else {
		o.writer.failedPrepares = 0
		// The handles are kept even if the epoch was aborted, because the writer will not prepare these rows again.
		for k, h := range p.Handles {
			m.handles = append(m.handles, pendingHandle{CommitHandle: dataflow.CommitHandle{
				Sink: o.cfg.Name, Subtask: m.cfg.Subtask.Index, Epoch: e, Seq: k, Data: h,
			}})
		}
		o.writer.state = p.Writer
		o.writer.preparedLast = snap.part.Finished
	}
	m.finishSnapshot()
}

func (m *Machine) declineSnapshot(snap *snapshot, err error) {
	if !snap.aborted {
		snap.aborted = true
		m.decline(snap.epoch, err)
	}
}

// finishSnapshot ends the pending snapshot once all its background work has returned. It acknowledges the epoch,
// unless that was aborted or the snapshot is a spill.
func (m *Machine) finishSnapshot() {
	m.reportFinalSnapshot()
	snap := m.pending
	if snap == nil || snap.writing || snap.pendingPrepares > 0 || m.err != nil {
		return
	}
	m.pending = nil
	m.memoryStalled = false
	if snap.spill {
		return
	}
	if snap.aborted {
		m.dropIfAckChainOff(snap.epoch)
		return
	}
	m.ack(snap)
}

// ack completes the part and sends it to the job manager.
func (m *Machine) ack(snap *snapshot) {
	p := snap.part
	p.HeldNanos = snap.syncNanos
	for _, o := range m.ops {
		if o.cfg.Writer != nil {
			st := p.Operators[o.cfg.Name]
			st.Writer = o.writer.state
			p.Operators[o.cfg.Name] = st
		}
	}
	// A final snapshot keeps the files that were reported to the next attempt, even if the store has compacted since.
	if m.cfg.Store != nil && !snap.reported {
		p.Files = slices.Clone(m.cfg.Store.Files())
	}
	for i := range m.handles {
		h := &m.handles[i]
		if h.acked == 0 {
			h.acked = snap.epoch
		}
		p.Commits = append(p.Commits, h.CommitHandle)
	}
	if len(m.droppedEpochs) > 0 {
		p.Files = slices.DeleteFunc(p.Files, func(f dataflow.FileRef) bool { return m.droppedEpochs[f.Epoch] })
		p.Commits = slices.DeleteFunc(p.Commits, func(h dataflow.CommitHandle) bool { return m.droppedEpochs[h.Epoch] })
	}
	p.Commits = append(p.Commits, m.progressHandles(snap)...)
	slices.SortStableFunc(p.Commits, func(a, b dataflow.CommitHandle) int {
		return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Seq, b.Seq))
	})
	var fresh []dataflow.FileRef
	for _, f := range p.Files {
		if f.Object == "" {
			fresh = append(fresh, f)
		}
	}
	m.recordBaseline(snap, &p)
	m.fx.Acked(snap.epoch, p, fresh)
}

// dropIfAckChainOff makes later acks omit the files and handles of an aborted epoch. It does so only in tests that
// switch the safeguard off, to prove that they notice the lost data.
func (m *Machine) dropIfAckChainOff(e dataflow.Epoch) {
	if !failpoint.Off(failpoint.AckChain) {
		return
	}
	if m.droppedEpochs == nil {
		m.droppedEpochs = map[dataflow.Epoch]bool{}
	}
	m.droppedEpochs[e] = true
}
