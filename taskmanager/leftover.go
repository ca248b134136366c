package taskmanager

import (
	"path/filepath"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
)

// leftoverRetention is how long the local state of an attempt waits for the next attempt of its job. None may come, because
// the job has moved to other nodes, or has ended between two attempts.
const leftoverRetention = time.Hour

// expireLater removes the folder of a job unless another attempt comes in time. m.mu is held.
func (m *Manager) expireLater(job dataflow.JobID) {
	previous := m.mu.expiries[job]
	if previous != nil {
		previous.Stop()
	}
	if m.mu.closed {
		return
	}
	var timer clock.Timer
	timer = m.opts.Clock.AfterFunc(leftoverRetention, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.mu.expiries[job] == timer && !m.mu.closed {
			delete(m.mu.expiries, job)
			m.expire(job)
		}
	})
	m.mu.expiries[job] = timer
}

// expire removes the folder of a job that does not run here. m.mu is held.
func (m *Manager) expire(job dataflow.JobID) {
	for to := range m.mu.attempts {
		if to.Job == job {
			return // its end sets another timer
		}
	}
	if m.mu.prefetches[job] != nil {
		m.expireLater(job)
		return
	}
	delete(m.mu.formerDirs, job)
	dir := filepath.Join(m.opts.Dir, string(job))
	gone := dir + ".expired"
	if m.opts.FS.Rename(dir, gone) != nil { // which frees the name for an attempt that begins during the removal
		return // a job without state has no folder
	}
	m.wg.Go(func() {
		if err := m.opts.FS.RemoveAll(gone); err != nil {
			m.opts.Log.Warn("local state was not removed", "job", job, "err", err)
		}
	})
}
