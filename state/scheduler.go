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
//   - Before each grant, the scheduler checks that fewer than SharedOptions.Compactions are running in the worker, and
//     that the store has not disabled or paused its compactions.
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
func (cs *compactionScheduler) Register(_ int, db pebble.DBForCompaction) {
	cs.shared.mu.Lock()
	defer cs.shared.mu.Unlock()
	cs.db = db
	cs.shared.schedulers = append(cs.shared.schedulers, cs)
}

// Unregister is called by Pebble when it closes. It waits for the calls into db that are in progress.
func (cs *compactionScheduler) Unregister() {
	s := cs.shared
	s.mu.Lock()
	defer s.mu.Unlock()
	cs.closed = true
	for i, o := range s.schedulers {
		if o == cs {
			s.schedulers = append(s.schedulers[:i:i], s.schedulers[i+1:]...)
			break
		}
	}
	for cs.calls > 0 {
		s.callsDone.Wait()
	}
}

// TrySchedule is called by Pebble when it wants to start a compaction.
func (cs *compactionScheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	s := cs.shared
	s.mu.Lock()
	defer s.mu.Unlock()
	if !cs.mayRunLocked() || cs.running >= cs.db.GetAllowedWithoutPermission() {
		return false, nil
	}
	return true, cs.newGrantLocked()
}

// UpdateGetAllowedWithoutPermission is called by Pebble when the number of compactions that it wants may have changed.
func (cs *compactionScheduler) UpdateGetAllowedWithoutPermission() { cs.shared.wake() }

func (cs *compactionScheduler) mayRunLocked() bool {
	return cs.enabled && !cs.closed && !cs.store.compactionPaused.Load() &&
		cs.shared.running < cs.shared.opts.Compactions
}

// setEnabled allows or forbids new compactions of the store. Running ones continue.
func (cs *compactionScheduler) setEnabled(ready bool) {
	cs.shared.mu.Lock()
	cs.enabled = ready
	cs.shared.mu.Unlock()
	cs.shared.wake()
}

// A grant is the permission to run one compaction.
type grant struct{ scheduler *compactionScheduler }

func (cs *compactionScheduler) newGrantLocked() *grant {
	cs.running++
	cs.shared.running++
	return &grant{cs}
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
	for _, cs := range all {
		if !cs.beginCall() {
			continue
		}
		waiting, w := cs.db.GetWaitingCompaction()
		cs.endCall()
		if waiting && (best == nil || moreUrgent(w, want)) {
			best, want = cs, w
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

// beginCall reports whether the store may start a compaction. If so, the caller may use cs.db without Shared.mu until
// it calls endCall.
func (cs *compactionScheduler) beginCall() bool {
	cs.shared.mu.Lock()
	defer cs.shared.mu.Unlock()
	if !cs.mayRunLocked() {
		return false
	}
	cs.calls++
	return true
}

func (cs *compactionScheduler) endCall() {
	cs.shared.mu.Lock()
	defer cs.shared.mu.Unlock()
	cs.calls--
	if cs.calls == 0 {
		cs.shared.callsDone.Broadcast()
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
