package state

import "github.com/cockroachdb/pebble/v2"

// A compactionScheduler is the compaction scheduler that one store's Pebble sees. Its fields are
// guarded by Shared.mu, which is taken after Pebble's own mutex: TrySchedule is
// called with that one held, so Shared.mu is never held while Pebble is called.
type compactionScheduler struct {
	shared  *Shared
	store   *Store
	db      pebble.DBForCompaction
	enabled bool // the store's files are all local
	closed  bool
	running int // compactions of this store
	calls   int // calls of db that are under way
}

var _ pebble.CompactionScheduler = (*compactionScheduler)(nil)

// Register is called by Pebble when it opens.
func (q *compactionScheduler) Register(_ int, db pebble.DBForCompaction) {
	q.shared.mu.Lock()
	defer q.shared.mu.Unlock()
	q.db = db
	q.shared.schedulers = append(q.shared.schedulers, q)
}

// Unregister is called by Pebble when it closes; afterwards db is not called.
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

// TrySchedule is called by Pebble when it would like to compact.
func (q *compactionScheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	s := q.shared
	s.mu.Lock()
	defer s.mu.Unlock()
	if !q.mayRunLocked() || q.running >= q.db.GetAllowedWithoutPermission() {
		return false, nil
	}
	return true, q.newGrantLocked()
}

// UpdateGetAllowedWithoutPermission is called by Pebble when its wishes may have
// changed.
func (q *compactionScheduler) UpdateGetAllowedWithoutPermission() { q.shared.wake() }

func (q *compactionScheduler) mayRunLocked() bool {
	return q.enabled && !q.closed && !q.store.compactionPaused.Load() && q.shared.running < q.shared.opts.Compactions
}

// setEnabled lets the store compact, or not begin another compaction.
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

func (s *Shared) wake() {
	select {
	case s.wakeup <- struct{}{}:
	default:
	}
}

// grantLoop hands free turns to the stores that wait, the most urgent first.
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

// grantOne starts one waiting compaction; false when none waits or none may run.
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

// beginCall begins a call of q.db if q may run a compaction.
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

func moreUrgent(a, b pebble.WaitingCompaction) bool {
	switch {
	case a.Optional != b.Optional:
		return !a.Optional
	case a.Priority != b.Priority:
		return a.Priority > b.Priority
	}
	return a.Score > b.Score
}
