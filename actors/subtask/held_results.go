package subtask

import "github.com/weirstream/weir/stream/spi"

// firstHolder returns the first operator that has results which must be sent before a barrier, or nil. An operator comes
// after its parent, so it releases only when it has all rows of the epoch.
func (m *Machine) firstHolder() *op {
	for _, o := range m.ops {
		if r, ok := o.cfg.Runner.(spi.Releaser); ok && r.Holding() {
			return o
		}
	}
	return nil
}

// releaseHeld lets an operator send some of those results, and reports whether it did. Once it has begun, nothing else
// happens until all are sent, even if the epoch is given up: the runner may be paused.
func (m *Machine) releaseHeld(o *op) (moved bool) {
	if !o.hasRoom() {
		return false
	}
	was := m.enter(o.i)
	m.position = "" // unless the operator has kept one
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
