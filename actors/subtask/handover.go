package subtask

import (
	"context"
	"math"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A job is handed over at a barrier. The subtasks before it tell what they leave as soon as that
// is fixed, and those behind it go on from there at once, while the checkpoint is still being
// completed and committed. Nobody can see what they make of that head start, for their sinks
// are not open yet: rows wait before them. So it may come to nothing at any moment.

// handover is what a machine knows of either side of one.
type handover struct {
	handoverEpoch      dataflow.Epoch // behind which another attempt is to go on; 0: none
	suspendedUntil     int64          // until then the source is not read, µs; 0: it is
	beforeFirstBarrier bool           // it had a head start, and no barrier since
	standby            bool           // rows flow, and the sinks are not started
}

const (
	// suspendMicros is how long a source rests behind the last barrier. What it read would only be
	// read again; but the job manager that was to end it may be gone.
	suspendMicros = 5_000_000

	standbyBufferBytes = 32 << 20 // may wait before a sink that is not started
)

// Leave tells, before its Trigger, that another attempt is to go on behind an epoch.
func (m *Machine) Leave(e dataflow.Epoch) {
	m.handoverEpoch = max(m.handoverEpoch, e)
	m.reportFinalSnapshot()
}

// reportFinalSnapshot hands over what the last epoch leaves, as soon as its state is written. The ack names
// the same files: others that the next attempt had would be kept by no manifest.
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

// suspendIfHandingOver is called at each barrier.
func (m *Machine) suspendIfHandingOver(e dataflow.Epoch) {
	m.suspendedUntil = 0
	if e == m.handoverEpoch {
		m.suspendedUntil = m.now + suspendMicros
	}
}

// isSuspended reports whether the source is not to be read now.
func (m *Machine) isSuspended() bool {
	return m.now < m.suspendedUntil && m.now >= m.suspendedUntil-suspendMicros
}

// RunAhead lets rows flow before Start, as far as the sinks. Config.Ops has no writers then.
func (m *Machine) RunAhead() {
	m.beginRunning()
	m.standby, m.beforeFirstBarrier, m.throttled, m.rowPriority = true, true, true, rowPriorityNanos
}

// batchesToPrefetch returns how many of the batches that wait are foreseen at once. Behind a head start much
// waits and no state is in memory: to load it for all would keep the first row as long as the last.
func (m *Machine) batchesToPrefetch(next []spi.Batch) int {
	rows, limit := 0, math.MaxInt
	if m.throttledAndSparse() {
		limit = m.cfg.BatchRows / smallBatchDivisor / 2 // more would not make a row cheaper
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

// Attach gives a machine that runs ahead the sinks of ops, which are as Config.Ops with all
// parts of the checkpoint. They take no row before Start.
func (m *Machine) Attach(ops []Op) {
	for i, o := range m.ops {
		if _, ok := o.cfg.Writer.(unopenedWriter); ok {
			o.cfg.Writer, o.cfg.Bad, o.cfg.Letters = ops[i].Writer, ops[i].Bad, ops[i].Letters
			o.cfg.Flusher, o.cfg.Sink = ops[i].Flusher, ops[i].Sink
			o.writer.state = ops[i].Writers[m.cfg.Subtask.Index]
		}
	}
}

// bufferInStandby takes rows for a sink that is not started, and returns how many. Where dead letters are
// read none wait: event time would go on without those that are among them. A slow sink is kept
// a second of its work, because the next barrier waits for it.
func (o *op) bufferInStandby(b spi.Batch, from int) int {
	isFull := o.standbyRows.bytes >= standbyBufferBytes || o.cfg.Rate > 0 && o.rowsIn >= o.cfg.Rate
	routesDeadLetters := len(o.outs) > 1 && len(o.outs[1].to) > 0
	if isFull || routesDeadLetters {
		return 0
	}
	o.standbyRows.add(b, from, false)
	return b.Len() - from
}

// releaseStandbyRows lets the sinks have what was kept for them, before all else.
func (m *Machine) releaseStandbyRows() {
	m.standby = false
	for _, o := range m.ops {
		o.rowsIn -= o.standbyRows.len() // they are counted when it takes them
		for i := range o.standbyRows.batches {
			o.standbyRows.batches[i].bytes = 0 // no call has overshot by them
		}
		o.waiting.batches, o.standbyRows = append(o.standbyRows.batches, o.waiting.batches...), rowQueue{}
	}
}

// unopenedWriter stands for a writer until Attach. It is given no row and no barrier.
type unopenedWriter struct{}

func (unopenedWriter) Start(context.Context) error                             { return nil }
func (unopenedWriter) Write(spi.Batch, int) (int, error)                       { return 0, nil }
func (unopenedWriter) Prepare(dataflow.Epoch, bool, func(spi.Prepared, error)) {}
func (unopenedWriter) Finished(dataflow.Epoch)                                 {}
func (unopenedWriter) Close() error                                            { return nil }
