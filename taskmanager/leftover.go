package taskmanager

import (
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
)

// This file deletes the local state of jobs that do not come back. When an attempt ends, its state files stay on disk
// so that the job's next attempt can link them instead of downloading them. A timer deletes the job's folder if no
// attempt arrives.
//
// Invariant: the timer never deletes the folder while the job has an attempt or a prefetch on this node.

// leftoverRetention is how long local state is kept for the job's next attempt. There may be none, because the job has
// moved to other nodes or has ended between two attempts.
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
		// A timer that was replaced may have fired already and been waiting for the lock.
		if m.mu.expiries[job] == timer && !m.mu.closed {
			delete(m.mu.expiries, job)
			m.expire(job)
		}
	})
	m.mu.expiries[job] = timer
}

// DropLeftovers begins to remove the local state of all jobs that do not run here, because it may have erased people.
func (m *Manager) DropLeftovers() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.closed {
		return
	}
	// expire may add an entry, so the keys are copied first.
	for _, job := range slices.Collect(maps.Keys(m.mu.expiries)) {
		m.expire(job)
	}
}

// expire removes the folder of a job that does not run here. m.mu is held.
func (m *Manager) expire(job dataflow.JobID) {
	for to := range m.mu.attempts {
		if to.Job == job {
			return // the end of that attempt sets a new timer
		}
	}
	if m.mu.prefetches[job] != nil {
		m.expireLater(job)
		return
	}
	delete(m.mu.formerDirs, job)
	dir := filepath.Join(m.opts.Dir, string(job))
	gone := dir + ".expired"
	// Renaming first frees the name for an attempt that starts during the slow removal.
	if m.opts.FS.Rename(dir, gone) != nil {
		return // a job without state has no folder
	}
	m.wg.Go(func() {
		if err := m.opts.FS.RemoveAll(gone); err != nil {
			m.opts.Log.Warn("local state was not removed", "job", job, "err", err)
		}
	})
}
