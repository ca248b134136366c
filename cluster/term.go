package cluster

import (
	"bytes"
	"sync"

	"github.com/hashicorp/raft"
)

// This file keeps a job manager alive on a full disk. hashicorp/raft handles a failed write of an entry or a vote, but
// panics if it cannot store a new term, and every election brings one.
//
// Invariant: no vote and no entry is stored before the term in which it is given or accepted. So a replica that has
// lost a term in a crash has promised nothing in that term.

// A lateTermStore postpones a failed write of the term until the next write of anything else.
type lateTermStore struct {
	logStore
	failed  func(error) // is told of each write that fails; may be nil
	mu      sync.Mutex  // held during each write
	pending uint64      // the term that is not stored yet; 0: none
}

// afterTerm calls write once the term is stored.
func (s *lateTermStore) afterTerm(write func() error) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pending != 0 {
		err = s.logStore.SetUint64(termKey, s.pending)
	}
	if err == nil {
		s.pending, err = 0, write()
	}
	if err != nil && s.failed != nil {
		s.failed(err)
	}
	return err
}

// SetUint64 implements raft.StableStore.
func (s *lateTermStore) SetUint64(key []byte, value uint64) error {
	if !bytes.Equal(key, termKey) {
		return s.afterTerm(func() error { return s.logStore.SetUint64(key, value) })
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending = 0
	if s.logStore.SetUint64(key, value) != nil { // the next write meets the error again, and reports it
		s.pending = value
	}
	return nil
}

// Set implements raft.StableStore.
func (s *lateTermStore) Set(key, value []byte) error {
	return s.afterTerm(func() error { return s.logStore.Set(key, value) })
}

// StoreLogs implements raft.LogStore. Raft calls StoreLog only to bootstrap.
func (s *lateTermStore) StoreLogs(logs []*raft.Log) error {
	return s.afterTerm(func() error { return s.logStore.StoreLogs(logs) })
}

// DeleteRange implements raft.LogStore.
func (s *lateTermStore) DeleteRange(first, last uint64) error {
	return s.afterTerm(func() error { return s.logStore.DeleteRange(first, last) })
}
