package state

import "github.com/cockroachdb/pebble/v2"

// This file limits the compactions of all stores in a worker together. Each subtask has its own Pebble database, and
// uncoordinated compactions would take the processors from the subtasks.
//
// Each database gets a compactionScheduler, which Pebble asks before it starts a compaction. If it refuses, Pebble
// remembers the compaction. Shared.grantLoop offers each slot that becomes free to the store whose waiting compaction
// is the most urgent.
//
// Invariants:
//   - A compaction is granted only while fewer than SharedOptions.Compactions are running, and only to a store that has
//     not disabled or paused its compactions.
//   - Pebble calls TrySchedule with its own mutex held, so Shared.mu is taken after that mutex. Shared.mu is therefore
//     never held during a call that takes Pebble's mutex.
//   - No call into a database is in progress once its Unregister has returned.

// A compactionScheduler is one store's pebble.CompactionScheduler. Shared.mu guards its fields.
type compactionScheduler struct {
	shared  *Shared
	store   *Store
	db      pebble.DBForCompaction
	enabled bool // false from a restore until Store.maybeEnableCompactions
	closed  bool
	running int // this store's running compactions
	calls   int // calls into db that are in progress
}

var _ pebble.CompactionScheduler = (*compactionScheduler)(nil)

// Register is called by Pebble when it opens.
func (q *compactionScheduler) Register(_ int, db pebble.DBForCompaction) {
	q.shared.mu.Lock()
	defer q.shared.mu.Unlock()
	q.db = db
	q.shared.schedulers = append(q.shared.schedulers, q)
}

// Unregister is called by Pebble when it closes. It waits for the calls into db that are in progress.
func (q *compactionScheduler) Unregister() {
	s := q.shared
	s.mu.Lock()
	defer s.mu.Unlock()
	q.closed = true
	for i, o := range s.schedulers {
		if o == q {
			s.schedulers = append(s.schedulers[:i:i], s.schedulers[i+1:]...)
			break
		}
	}
	for q.calls > 0 {
		s.callsDone.Wait()
	}
}

// TrySchedule is called by Pebble when it wants to start a compaction.
func (q *compactionScheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	s := q.shared
	s.mu.Lock()
	defer s.mu.Unlock()
	if !q.mayRunLocked() || q.running >= q.db.GetAllowedWithoutPermission() {
		return false, nil
	}
	return true, q.newGrantLocked()
}

// UpdateGetAllowedWithoutPermission is called by Pebble when the number of compactions that it wants may have changed.
func (q *compactionScheduler) UpdateGetAllowedWithoutPermission() { q.shared.wake() }

func (q *compactionScheduler) mayRunLocked() bool {
	return q.enabled && !q.closed && !q.store.compactionPaused.Load() && q.shared.running < q.shared.opts.Compactions
}

// setEnabled allows or forbids new compactions of the store. Running ones continue.
func (q *compactionScheduler) setEnabled(ready bool) {
	q.shared.mu.Lock()
	q.enabled = ready
	q.shared.mu.Unlock()
	q.shared.wake()
}

// A grant is the permission to run one compaction.
type grant struct{ scheduler *compactionScheduler }

func (q *compactionScheduler) newGrantLocked() *grant {
	q.running++
	q.shared.running++
	return &grant{q}
}

func (g *grant) Started()                                          {}
func (g *grant) CumulativeStats(pebble.CompactionGrantHandleStats) {}
func (g *grant) MeasureCPU(pebble.CompactionGoroutineKind)         {}

// Done is called by Pebble when the compaction is over.
func (g *grant) Done() {
	g.release()
	g.scheduler.shared.wake()
}

func (g *grant) release() {
	g.scheduler.shared.mu.Lock()
	defer g.scheduler.shared.mu.Unlock()
	g.scheduler.running--
	g.scheduler.shared.running--
}

// wake makes grantLoop look for waiting compactions. It never blocks.
func (s *Shared) wake() {
	select {
	case s.wakeup <- struct{}{}:
	default:
	}
}

// grantLoop grants free slots to waiting compactions, until the Shared is closed.
func (s *Shared) grantLoop() {
	defer s.done.Done()
	for {
		select {
		case <-s.stop:
			return
		case <-s.wakeup:
		}
		for s.grantOne() {
		}
	}
}

// grantOne starts the most urgent waiting compaction, and reports whether one was started.
func (s *Shared) grantOne() bool {
	s.mu.Lock()
	all := append([]*compactionScheduler(nil), s.schedulers...)
	s.mu.Unlock()
	var best *compactionScheduler
	var want pebble.WaitingCompaction
	for _, q := range all {
		if !q.beginCall() {
			continue
		}
		waiting, w := q.db.GetWaitingCompaction()
		q.endCall()
		if waiting && (best == nil || moreUrgent(w, want)) {
			best, want = q, w
		}
	}
	if best == nil || !best.beginCall() {
		return false
	}
	s.mu.Lock()
	g := best.newGrantLocked()
	s.mu.Unlock()
	accepted := best.db.Schedule(g)
	best.endCall()
	if !accepted {
		g.release()
	}
	return accepted
}

// beginCall reports whether the store may start a compaction. If so, the caller may use q.db without Shared.mu until it
// calls endCall.
func (q *compactionScheduler) beginCall() bool {
	q.shared.mu.Lock()
	defer q.shared.mu.Unlock()
	if !q.mayRunLocked() {
		return false
	}
	q.calls++
	return true
}

func (q *compactionScheduler) endCall() {
	q.shared.mu.Lock()
	defer q.shared.mu.Unlock()
	q.calls--
	if q.calls == 0 {
		q.shared.callsDone.Broadcast()
	}
}

// moreUrgent orders compactions: required ones before optional ones, then by priority, then by score.
func moreUrgent(a, b pebble.WaitingCompaction) bool {
	switch {
	case a.Optional != b.Optional:
		return !a.Optional
	case a.Priority != b.Priority:
		return a.Priority > b.Priority
	}
	return a.Score > b.Score
}
