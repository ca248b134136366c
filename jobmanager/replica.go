package jobmanager

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file puts the Raft state machine of jobs (package fsm) behind a lock, so that Raft can apply entries while other
// goroutines read. Readers get copies, so they never see an entry half applied. Each entry and each restored snapshot
// raises a revision, which lets callers wait for a change.

// A Replica is one job manager's copy of the replicated state, whether it leads or not. It implements cluster.Applier.
type Replica struct {
	mu sync.Mutex
	m  *fsm.Machine

	revision atomic.Uint64 // counts entries and snapshots
	revised  chan struct{} // closed at the next revision; nil while nobody waits for it
}

// bumpRevision starts the next revision. r.mu is held.
func (r *Replica) bumpRevision() {
	r.revision.Add(1)
	if r.revised != nil {
		close(r.revised)
		r.revised = nil
	}
}

// NewReplica returns an empty Replica.
func NewReplica() *Replica { return &Replica{m: fsm.New()} }

// Apply applies one entry. It returns an fsm.Result, or an error for an entry of a newer version, which stops the log.
func (r *Replica) Apply(entry []byte) any {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.bumpRevision()
	answer := r.m.ApplyBytes(entry)
	if errors.Is(answer.Err, fsm.ErrUnknown) {
		return answer.Err
	}
	return answer
}

// Snapshot returns the encoded state.
func (r *Replica) Snapshot() ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.m.Snapshot()
}

// Restore replaces the state.
func (r *Replica) Restore(b []byte) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.bumpRevision()
	return r.m.Restore(b)
}

// read calls look with the lock held. Its result must not refer to state that later entries modify.
func read[T any](r *Replica, look func(*fsm.Machine) T) T {
	r.mu.Lock()
	defer r.mu.Unlock()
	return look(r.m)
}

func (r *Replica) jobs() []*fsm.Job  { return read(r, (*fsm.Machine).Jobs) }
func (r *Replica) drained() []string { return read(r, (*fsm.Machine).Drained) }

func (r *Replica) job(id dataflow.JobID) *fsm.Job {
	return read(r, func(m *fsm.Machine) *fsm.Job { return m.Job(id) })
}

func (r *Replica) pipeline(p dataflow.Pipeline) *fsm.Pipeline {
	return read(r, func(m *fsm.Machine) *fsm.Pipeline { return m.Pipeline(p) })
}
