package subtask

import "github.com/weirstream/weir/stream/spi"

// This file flushes operators that hold results back (spi.Releaser), such as an aggregation that emits one update for
// many changes. It corresponds to Flink's prepareSnapshotPreBarrier.
//
// Invariant: held results are part of no checkpoint, so all of them are emitted before the barrier. Operators are
// flushed in chain order, so each one has received all its rows of that checkpoint when it is flushed.

// firstHolder returns the first operator of the chain that holds results back, or nil.
func (m *Machine) firstHolder() *op {
	for _, o := range m.ops {
		if r, ok := o.cfg.Runner.(spi.Releaser); ok && r.Holding() {
			return o
		}
	}
	return nil
}

// releaseHeld lets an operator emit some of its held results, and reports whether it could. Once it has begun, the
// subtask does nothing else until all are emitted, even if the checkpoint is aborted: the runner may be paused in the
// middle of a call.
func (m *Machine) releaseHeld(o *op) (moved bool) {
	if !o.hasRoom() {
		return false
	}
	was := m.enter(o.i)
	m.position = "" // the operator may restore the position of a held row with SetPlace
	done, err := o.cfg.Runner.(spi.Releaser).Release()
	m.leave(was)
	if err != nil {
		m.fail(o.i, m.codeError(err))
	}
	m.releasing, m.position = o, ""
	if done {
		m.releasing = nil
	}
	return true
}

// SpillDir implements spi.Spiller.
func (h host) SpillDir() string { return h.o.cfg.Memory.SpillDir() }

// Epoch implements spi.EpochHost.
func (h host) Epoch() uint64 { return uint64(h.o.m.lastSnapshot) }
