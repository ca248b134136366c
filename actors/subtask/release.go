package subtask

import "github.com/weirstream/weir/stream/spi"

// holding reports whether the head has results that must be sent before a barrier.
func (m *Machine) holding() bool {
	r, ok := m.ops[0].cfg.Runner.(spi.Releaser)
	return ok && r.Holding()
}

// releaseHeld lets the head send some of those results, and reports whether it did. Once it has begun, nothing else
// happens until all are sent, even if the epoch is given up: the runner may be paused.
func (m *Machine) releaseHeld() (moved bool) {
	head := m.ops[0]
	if !head.hasRoom() {
		return false
	}
	was := m.enter(0)
	m.place = "" // held results have none
	done, err := head.cfg.Runner.(spi.Releaser).Release()
	m.leave(was)
	if err != nil {
		m.fail(0, m.ofCode(err))
	}
	m.releasing = !done
	return true
}
