package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/weirstream/weir/internal/clock"
)

// This file confirms that a node is still the Raft leader. A process that was paused may believe that it leads although
// another node has been elected. It must find that out before it serves a request or deletes data on its own authority.
//
// The library's VerifyLeader is not enough. It counts non-voting standbys. It also counts responses to requests that
// were sent before the call, which may have waited in a socket throughout the pause.
//
// So the transport gives each AppendEntries request a sequence number when it is sent, and records the highest one that
// each node has acknowledged. The invariant is that only voters count, and only for requests that were sent after the
// check began.

// Verify returns nil if a majority of the voters has accepted this node as leader since the call began.
func (l *Log) Verify() error {
	since := l.acks.nextSeq()
	for {
		err := l.abstention.await(func() error { return l.raft.VerifyLeader().Error() }) // sends heartbeats at once
		if err != nil {
			return err
		}
		f := l.raft.GetConfiguration()
		if err := f.Error(); err != nil {
			return err
		}
		if l.acks.majorityAckedSince(f.Configuration().Servers, raft.ServerID(l.self.Node), since) {
			return nil
		}
		// The loop ends: a leader that cannot reach a majority steps down, and VerifyLeader then fails.
		_ = clock.Sleep(context.Background(), clock.Wall(), time.Millisecond)
	}
}

// An ackTracker records, for each node, the newest request that it has accepted from this node as its leader.
type ackTracker struct {
	mu    sync.Mutex
	seq   uint64                   // the last sequence number that was given out
	acked map[raft.ServerID]uint64 // the highest sequence number that each node has acknowledged
}

// nextSeq returns a sequence number that is greater than all earlier ones.
func (a *ackTracker) nextSeq() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.seq++
	return a.seq
}

func (a *ackTracker) recordAck(node raft.ServerID, sent uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.acked[node] = max(a.acked[node], sent) // responses may arrive out of order
}

// ackedSince reports whether a node has acknowledged a request that was sent after the sequence number since.
func (a *ackTracker) ackedSince(node raft.ServerID, since uint64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.acked[node] > since
}

// majorityAckedSince reports whether ackedSince holds for more than half of the voters. self always counts.
func (a *ackTracker) majorityAckedSince(all []raft.Server, self raft.ServerID, since uint64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	margin := 0 // the voters that have acknowledged, minus those that have not
	for _, s := range all {
		switch {
		case s.Suffrage != raft.Voter: // a standby does not count either way
		case s.ID == self || a.acked[s.ID] > since:
			margin++
		default:
			margin--
		}
	}
	return margin > 0
}

// ackTransport is a Raft transport that records successful AppendEntries requests, including heartbeats.
type ackTransport struct {
	nodeTransport
	acks *ackTracker
}

// AppendEntries implements raft.Transport.
func (t ackTransport) AppendEntries(
	id raft.ServerID, at raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	sent := t.acks.nextSeq()
	err := t.nodeTransport.AppendEntries(id, at, req, resp)
	if err == nil && resp.Success {
		t.acks.recordAck(id, sent)
	}
	return err
}
