package cluster

import (
	"errors"
	"sync"

	"github.com/hashicorp/raft"
)

// This file keeps a replica from leading, for a job manager whose disk is full or hangs.
//
// A transfer of the leadership would not do. It needs Raft's main goroutine, which is the one that waits for the disk,
// while other goroutines keep sending heartbeats. So the replica falls silent as a leader and as a candidate, and the
// others elect a new leader as after a crash. It still follows and votes as far as it can. Only messages are dropped,
// so Raft's safety is not affected.
//
// Invariant: a replica never leads again in a term in which it has abstained, so each leadership has a term of its own.

var errAbstains = errors.New("this job manager leaves the lead to others")

// An abstention says whether a replica may lead.
type abstention struct {
	mu      sync.Mutex // guards the fields below
	active  bool
	through uint64        // the newest term in which it has abstained
	begun   chan struct{} // closed while active
}

// Abstain makes this replica give up the leadership and stay out of elections, or ends that. The caller must make sure
// that the other voters can elect a leader without it.
func (l *Log) Abstain(abstain bool) {
	a := l.abstention
	a.mu.Lock()
	defer a.mu.Unlock()
	if abstain || a.active {
		a.through = l.raft.CurrentTerm()
	}
	if abstain && !a.active {
		close(a.begun)
	} else if !abstain && a.active {
		a.begun = make(chan struct{})
	}
	a.active = abstain
}

// forbids reports whether the replica must not lead in a term.
func (a *abstention) forbids(term uint64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.active || term <= a.through
}

// await calls Raft and waits for the result, unless the replica abstains first. A leader whose disk hangs must be able
// to close its components, and they wait for Raft.
func (a *abstention) await(call func() error) error {
	a.mu.Lock()
	begun := a.begun
	a.mu.Unlock()
	done := make(chan error, 1)
	select {
	case <-begun: // no further goroutine is left waiting
		return raft.ErrNotLeader
	default:
		go func() { done <- call() }()
	}
	select {
	case err := <-done:
		return err
	case <-begun:
		return raft.ErrLeadershipLost
	}
}
