package subtask

import (
	"bytes"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/stream/spi"
)

// This file lets an idle job skip periodic checkpoints. Before such a checkpoint, the job manager probes every
// subtask, and it skips the checkpoint if none has changed since the last one.
//
// An operator's state and timers change only when it gets rows, a watermark or a processing-time timer. The subtask
// makes those calls itself, so it knows whether its next snapshot could differ from its last. Connectors do their own
// I/O, so they have to be asked (spi.Idler).
//
// Invariants:
//   - A subtask reports "unchanged" only if a new checkpoint would add nothing to its last one. In doubt it reports a
//     change, and a connector that is no spi.Idler prevents all skipping.
//   - A checkpoint also proves that this cluster still owns the pipeline. After a skipped one, a sink that could
//     disturb a new owner (spi.Fencer) gets no rows until the next checkpoint is triggered.

// probeState records what has happened since the last barrier.
type probeState struct {
	changed    bool     // an operator has had rows, a watermark or a processing-time timer
	acked      baseline // of the newest ack
	ackedBytes [2]int64 // the bytes of the files in the last two acks

	// unproven is the probe since which a spi.Fencer gets no rows, or zero. The next Trigger clears it, because the
	// job manager proves its ownership before it starts a checkpoint after a skipped one.
	unproven       control.ProbeID
	proofRequested bool // that Trigger has been requested
}

// A baseline is the part of the last acknowledged snapshot that a probe compares with.
type baseline struct {
	epoch    dataflow.Epoch
	ended    bool
	source   dataflow.OpState
	progress spi.Progress
	idleAt   int64
}

// shrinkBytes is the least size of state files that is worth a checkpoint only to make them smaller.
const shrinkBytes = 1 << 20

// A SinkTraits says how a sink takes part in skipping checkpoints. The zero value keeps every checkpoint.
type SinkTraits struct {
	Allows control.Allowance
	Idlers []spi.Idler
}

// TraitsOf returns the traits of a connector's own writer, before any wrappers.
func TraitsOf(w spi.Writer) SinkTraits {
	t := SinkTraits{Allows: control.AllowAll}
	if _, ok := w.(spi.Bounded); ok {
		t.Allows &^= control.AllowLateFinish
	}
	if f, ok := w.(spi.Fencer); ok && f.Fences() {
		t.Allows &^= control.AllowUnprovenWrites
	}
	t.Add(w)
	return t
}

// Add includes a writer through which the sink's rows pass. One that is no spi.Idler forbids all shortcuts.
func (t *SinkTraits) Add(w spi.Writer) {
	if idler, ok := w.(spi.Idler); ok {
		t.Idlers = append(t.Idlers, idler)
	} else {
		t.Allows = 0
	}
}

// Allows returns the shortcuts, such as skipping a checkpoint, that all connectors of the subtask permit.
func (m *Machine) Allows() control.Allowance {
	allows := control.AllowAll
	for _, o := range m.ops {
		if o.cfg.Writer != nil {
			allows &= o.cfg.Sink.Allows
		}
		_, idles := readerAs[spi.Idler](o.cfg.Reader)
		if o.cfg.Reader != nil && !idles {
			return 0
		}
	}
	return allows
}

// recordBaseline keeps what later probes need of a snapshot that is being acknowledged.
func (m *Machine) recordBaseline(snap *snapshot, p *dataflow.Part) {
	m.acked = baseline{epoch: snap.epoch, ended: p.Finished, progress: snap.source, idleAt: snap.idleAt}
	if m.src != nil {
		m.acked.source = p.Operators[m.ops[0].cfg.Name]
	}
	m.ackedBytes = [2]int64{m.ackedBytes[1], bytesOf(p.Files)}
}

// Probe reports through Config.Probed whether the subtask needs another checkpoint after epoch id.Since. That epoch
// is complete. If finished is true, all sinks have also committed it.
func (m *Machine) Probe(id control.ProbeID, finished bool) {
	m.Complete(id.Since)
	if finished && m.committed < id.Since {
		m.Finished(id.Since)
	}
	changed := !m.unchangedSince(id.Since) || m.wantsCheckpoint() || m.sourceMoved() ||
		m.becameIdle() || m.stateShrunk()
	if !changed {
		m.unproven, m.proofRequested = id, false
	}
	m.cfg.Probed(id, changed)
}

// unchangedSince reports whether the subtask has done nothing, and has nothing to do, since it acknowledged epoch e.
func (m *Machine) unchangedSince(e dataflow.Epoch) bool {
	newest := m.acked.epoch == e && max(m.lastSnapshot, m.dueEpoch, m.triggeredEpoch) == e && m.pending == nil
	samePhase := m.phase == running || m.acked.ended
	return newest && samePhase && !m.changed && m.err == nil && !m.hasPendingWatermark() &&
		m.Allows().Has(control.AllowSkip)
}

// wantsCheckpoint reports whether a connector or runner needs a checkpoint for its own reasons, such as to roll a
// file.
func (m *Machine) wantsCheckpoint() bool {
	return slices.ContainsFunc(m.ops, func(o *op) bool {
		was := m.enter(o.i)
		own, ok := o.cfg.Runner.(spi.Idler)
		if o.cfg.Reader != nil {
			own, ok = readerAs[spi.Idler](o.cfg.Reader)
		}
		wants := ok && own.NeedsCheckpoint() || slices.ContainsFunc(o.cfg.Sink.Idlers, spi.Idler.NeedsCheckpoint)
		m.leave(was)
		return wants
	})
}

// sourceMoved reports whether positions, the watermarks of splits or the progress have changed without a row.
func (m *Machine) sourceMoved() bool {
	if m.src == nil {
		return false
	}
	if m.phase == running && m.src.inTransaction() {
		return true
	}
	same := func(a, b dataflow.SplitState) bool { return a.Split == b.Split && bytes.Equal(a.Position, b.Position) }
	now, progress, was := m.src.snapshot(), m.src.progress(), &m.acked
	return !slices.EqualFunc(now.Splits, was.source.Splits, same) || !bytes.Equal(now.Extra, was.source.Extra) ||
		progress.CaughtUp != was.progress.CaughtUp || progress.Partial != was.progress.Partial
}

// stateShrunk reports whether compactions have halved the state's files since one of the last two checkpoints, which
// is how many are retained by default. Without new checkpoints, deleted rows would stay in the checkpoint store.
func (m *Machine) stateShrunk() bool {
	most := max(m.ackedBytes[0], m.ackedBytes[1])
	if most < shrinkBytes {
		return false
	}
	m.cfg.Store.Completed(m.completed) // this makes the store look for files that it can drop
	return bytesOf(m.cfg.Store.Files()) < most/2
}

func bytesOf(files []dataflow.FileRef) (n int64) {
	for i := range files {
		n += files[i].Length
	}
	return n
}

// awaitsProof reports whether a sink must not get rows until ownership is proven. It then requests a checkpoint.
func (o *op) awaitsProof() bool {
	m := o.m
	if m.unproven.Since == 0 || o.cfg.Sink.Allows.Has(control.AllowUnprovenWrites) {
		return false
	}
	if !m.proofRequested { // if the request is lost, the next probe finds the change
		m.proofRequested = true
		m.cfg.Probed(m.unproven, true)
	}
	return true
}
