package subtask

import (
	"context"
	"math"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file holds both sides of a live handover, which moves a running job to a new attempt (execution) for a rescale
// or an upgrade, without the pause of Flink's stop-with-savepoint.
//
// The old attempt takes a final checkpoint and suspends its sources. Each old subtask reports its final snapshot as
// soon as the state is written. The new attempt, the standby, starts from those snapshots at once, while the
// checkpoint is still being completed and committed:
//
//	old subtask:      Leave -> barrier -> Effects.Cut -> Effects.Acked
//	standby subtask:                      StartStandby -> Attach (sinks are opened) -> Start (sinks get rows)
//
// Invariants:
//   - A standby attempt has no visible effect. Its rows are buffered in front of its sinks, and it takes part in no
//     checkpoint before Start. It can therefore be discarded at any moment.
//   - The final snapshot and the later acknowledgement list the same files.

// handover is the state of a Machine on either side of a handover.
type handover struct {
	handoverEpoch      dataflow.Epoch // old side: the checkpoint from which the next attempt continues; 0: none
	suspendedUntil     int64          // old side: the source is not read until then, µs; 0: not suspended
	beforeFirstBarrier bool           // new side: it began as a standby, and has taken no snapshot yet
	standby            bool           // new side: rows flow, but the sinks are not started
}

const (
	// suspendMicros is how long a source is suspended after the final barrier. Whatever it read would be read again
	// by the next attempt. It resumes eventually, because the job manager that should end it may have failed.
	suspendMicros = 5_000_000

	standbyBufferBytes = 32 << 20 // the most that is buffered for one sink of a standby
)

// Leave announces that another attempt will continue from the checkpoint of epoch e. It is called before Trigger.
func (m *Machine) Leave(e dataflow.Epoch) {
	m.handoverEpoch = max(m.handoverEpoch, e)
	m.reportFinalSnapshot() // the barrier may have overtaken this message
}

// reportFinalSnapshot reports the snapshot of the handover's epoch once its state is written, without waiting for the
// sinks. It fixes the list of files for the ack too. If the lists differed, the next attempt would read files that no
// manifest protects from deletion.
func (m *Machine) reportFinalSnapshot() {
	snap := m.pending
	if snap == nil || snap.spill || snap.aborted || snap.writing || snap.reported ||
		snap.epoch != m.handoverEpoch || m.err != nil {
		return
	}
	snap.reported = true
	if m.cfg.Store != nil {
		snap.part.Files = slices.Clone(m.cfg.Store.Files())
	}
	m.fx.Cut(snap.epoch, snap.part.Clone())
}

// suspendIfHandingOver is called at each barrier of a source. The final barrier suspends it, and any other resumes
// it.
func (m *Machine) suspendIfHandingOver(e dataflow.Epoch) {
	m.suspendedUntil = 0
	if e == m.handoverEpoch {
		m.suspendedUntil = m.now + suspendMicros
	}
}

// isSuspended reports whether the source must not be read now. A wall clock that was set back ends the suspension.
func (m *Machine) isSuspended() bool {
	return m.now < m.suspendedUntil && m.now >= m.suspendedUntil-suspendMicros
}

// StartStandby starts the subtask as a standby: rows flow as far as the sinks, for which Config.Ops has no writers yet.
func (m *Machine) StartStandby() {
	m.beginRunning()
	m.standby, m.beforeFirstBarrier, m.throttled, m.rowPriority = true, true, true, rowPriorityNanos
}

// batchesToPrefetch returns for how many of the queued batches state is prefetched at once. Just after a handover,
// many rows are queued and no state is in memory. Loading it for all would delay the first row as much as the last.
func (m *Machine) batchesToPrefetch(next []spi.Batch) int {
	rows, limit := 0, math.MaxInt
	if m.throttledAndSparse() {
		limit = m.cfg.BatchRows / smallBatchDivisor / 2 // in a sparse store, more would not make a row cheaper
	} else if m.beforeFirstBarrier {
		limit = m.cfg.BatchRows
	}
	for i, b := range next {
		rows += b.Len()
		if rows >= limit {
			return i + 1
		}
	}
	return len(next)
}

// Attach gives a standby its opened sinks. ops corresponds to Config.Ops, restored from the complete checkpoint. The
// sinks receive no row before Start.
func (m *Machine) Attach(ops []Op) {
	for i, o := range m.ops {
		if _, ok := o.cfg.Writer.(unopenedWriter); ok {
			o.cfg.Writer, o.cfg.Bad, o.cfg.Letters = ops[i].Writer, ops[i].Bad, ops[i].Letters
			o.cfg.Flusher, o.cfg.Sink = ops[i].Flusher, ops[i].Sink
			o.writer.state = ops[i].Writers[m.cfg.Subtask.Index]
		}
	}
}

// bufferInStandby buffers rows for a sink that is not started, and returns how many it took.
func (o *op) bufferInStandby(b spi.Batch, from int) int {
	// A slow sink gets no more than one second of its work, because the next barrier waits for these rows.
	isFull := o.standbyRows.bytes >= standbyBufferBytes || o.cfg.Rate > 0 && o.rowsIn >= o.cfg.Rate
	// If the sink's dead letters feed other operators, nothing is buffered. The watermark would advance past the
	// buffered rows, and their dead letters would be late.
	routesDeadLetters := len(o.outs) > 1 && len(o.outs[1].to) > 0
	if isFull || routesDeadLetters {
		return 0
	}
	o.standbyRows.add(b, from, false)
	return b.Len() - from
}

// releaseStandbyRows ends the standby phase. The buffered rows go to the front of each sink's queue.
func (m *Machine) releaseStandbyRows() {
	m.standby = false
	for _, o := range m.ops {
		o.rowsIn -= o.standbyRows.len() // they are counted again when the sink takes them
		for i := range o.standbyRows.batches {
			o.standbyRows.batches[i].bytes = 0 // they do not count against Config.Overflow
		}
		o.waiting.batches, o.standbyRows = append(o.standbyRows.batches, o.waiting.batches...), rowQueue{}
	}
}

// unopenedWriter is the placeholder for a sink's writer until Attach. It receives no row and no barrier.
type unopenedWriter struct{}

func (unopenedWriter) Start(context.Context) error                             { return nil }
func (unopenedWriter) Write(spi.Batch, int) (int, error)                       { return 0, nil }
func (unopenedWriter) Prepare(dataflow.Epoch, bool, func(spi.Prepared, error)) {}
func (unopenedWriter) Finished(dataflow.Epoch)                                 {}
func (unopenedWriter) Close() error                                            { return nil }
