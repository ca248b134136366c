package subtask

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/stream/spi"
)

// epochState is what a machine knows of checkpoints.
type epochState struct {
	lastSnapshot   dataflow.Epoch // newest epoch that was cut or declined here, or had files before
	dueEpoch       dataflow.Epoch // aligned; to be cut as soon as no row waits in the chain
	triggeredEpoch dataflow.Epoch // ordered, to be cut if the inputs end before its barrier comes
	completed      dataflow.Epoch // newest known to be complete
	committed      dataflow.Epoch // newest known to be finished

	flushEpoch dataflow.Epoch // the newest epoch that asks sinks to flush
	flush      spi.Flush
	microBatch microBatch

	pending       *snapshot
	handles       []pendingHandle
	positions     map[dataflow.Epoch][]dataflow.SplitState // positions of cuts that may complete
	droppedEpochs map[dataflow.Epoch]bool                  // epochs whose files are lost to a negative control

	seqEpoch dataflow.Epoch // of the newest file
	seq      int            // of the next file of seqEpoch

	endEpoch dataflow.Epoch // first cut that contains the end
	endBegun bool           // some operator's End was called: no cut until all are done
}

// pendingHandle is a commit handle that no complete epoch is known to contain.
type pendingHandle struct {
	dataflow.CommitHandle
	acked dataflow.Epoch // first ack that carried it; 0: none yet
}

// snapshot is an open freeze: of an epoch, or to free memory.
type snapshot struct {
	epoch           dataflow.Epoch
	spill           bool
	part            dataflow.Part
	source          spi.Progress
	idleAt          int64
	ops             []int // operators with frozen rows
	frozen          []spi.Frozen
	writing         bool
	syncNanos       int64 // ns that the subtask was kept from its rows
	pendingPrepares int   // answers outstanding
	aborted         bool  // aborted or declined: no ack
	reported        bool  // part has its files, and the next attempt knows them
}

// writerState is what a machine keeps of a sink.
type writerState struct {
	state        []byte // Prepared.Writer of the last successful Prepare
	preparedLast bool   // Prepare(last) succeeded: nothing follows

	failedPrepares int // Prepares that failed since one succeeded
}

// prepareTries is how many epochs in a row a sink may refuse before the attempt
// fails: a writer says in Write that it is broken, but no row may come any more.
const prepareTries = 3

// Trigger orders a barrier. A source, and a subtask whose inputs have ended, cut
// at once; another waits for its inputs and cuts without them only if they end.
// Complete of the newest complete epoch must have been called before: an ack that
// carries again what an earlier manifest holds would have it committed twice.
func (m *Machine) Trigger(e dataflow.Epoch) {
	if e <= m.lastSnapshot {
		return
	}
	m.unproven.Since = 0
	m.failIfHandedOver()
	if m.src != nil || m.phase != running || m.align.Live() == 0 {
		m.dueEpoch = max(m.dueEpoch, e)
		return
	}
	m.triggeredEpoch = max(m.triggeredEpoch, e)
}

// Flush notes what an epoch asks of sinks that buffer rows. It must come before the epoch is cut.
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

// Abort gives an epoch up, at any moment. What was made for it rides in the next
// part.
func (m *Machine) Abort(e dataflow.Epoch) {
	m.align.Abort(e)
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
		m.pending.aborted = true
	} else if e <= m.lastSnapshot && e > m.completed {
		m.dropIfAckChainOff(e)
	}
	delete(m.positions, e)
}

// Complete tells that the manifest of e is in force: what its ack carried need not
// be carried again.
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

// Finished tells that every sink has committed e.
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

// receiveBarrier takes the barrier that is next on input i.
func (m *Machine) receiveBarrier(i int) {
	it := *m.ins[i].recv.Head()
	m.ins[i].pop(nil)
	e := it.Epoch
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

// takeSnapshot cuts the epoch that is due: no row waits in the chain.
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
		st.Watermark = o.forwarded
		st.Loose, st.Rate = o.inFlightRows(), o.sinkRate()
		m.changed = m.changed || len(st.Loose) > 0 // their calls may end without a row
		st.Unmatched = o.cfg.Unmatched + o.unmatched
		if o.cfg.Runner != nil && o.finiteTarget > o.reached {
			st.Target = o.finiteTarget // the end of time comes again with the end of the inputs
		}
		if o.cfg.Runner != nil {
			st.Extra = o.cfg.Runner.Extra()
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
	m.finishSnapshot()
}

// freezeState fixes the rows of all runners.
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

// prepareSinks asks the sinks.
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

// writeState starts writing what is frozen.
func (m *Machine) writeState(snap *snapshot) {
	if len(snap.frozen) == 0 {
		return
	}
	if m.cfg.Store == nil {
		m.fail(snap.ops[0], errNoStore)
		return
	}
	if snap.epoch != m.seqEpoch {
		m.seqEpoch, m.seq = snap.epoch, 0
	}
	snap.writing = true
	m.fx.Write(snap.epoch, m.seq, snap.frozen)
	m.seq++
}

// Written answers Effects.Write.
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
		if snap.spill {
			m.fail(-1, fmt.Errorf("state that had to leave memory cannot be written: %w", err))
			return
		}
		m.declineSnapshot(snap, fmt.Errorf("state cannot be written: %w", err))
	}
	m.finishSnapshot()
}

// Prepared answers Effects.Prepared: what the sink at op prepared for e.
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
			// A writer that lost rows it was given can only refuse: restore.
			m.fail(op, fmt.Errorf("it could not prepare %d epochs in a row: %w", o.writer.failedPrepares, err))
			return
		}
		m.declineSnapshot(snap, fmt.Errorf("operator %q: prepare: %w", o.cfg.Name, err))
	} else {
		o.writer.failedPrepares = 0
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

// finishSnapshot ends the open cut when nothing of it is outstanding, with an ack if it is
// of an epoch that is still wanted.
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

// ack hands over the part: every file the store reads and every handle that no
// complete epoch is known to contain.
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
	if len(m.droppedEpochs) > 0 { // negative control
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

// dropIfAckChainOff forgets what an epoch that came to nothing made, if a negative control
// says so.
func (m *Machine) dropIfAckChainOff(e dataflow.Epoch) {
	if !failpoint.Off(failpoint.AckChain) {
		return
	}
	if m.droppedEpochs == nil {
		m.droppedEpochs = map[dataflow.Epoch]bool{}
	}
	m.droppedEpochs[e] = true
}
