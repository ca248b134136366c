package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/weirstream/weir/internal/clock"
)

// Verify returns nil if more than half of the voters took this node for their leader after it was called.
//
// The library's own check is not enough for that. It counts standbys, and answers to what was sent before: those
// that wait for a process that stood still, while another was elected.
func (l *Log) Verify() error {
	since := l.acks.nextSeq()
	for {
		if err := l.raft.VerifyLeader().Error(); err != nil { // it sends heartbeats at once
			return err
		}
		f := l.raft.GetConfiguration()
		if err := f.Error(); err != nil {
			return err
		}
		if l.acks.majorityAckedSince(f.Configuration().Servers, raft.ServerID(l.self.Node), since) {
			return nil
		}
		_ = clock.Sleep(context.Background(), clock.Wall(), time.Millisecond) // a leader that stays unheard steps down
	}
}

// ackTracker knows the newest request that each node has taken from this one as from its leader.
type ackTracker struct {
	mu    sync.Mutex
	seq   uint64
	acked map[raft.ServerID]uint64
}

// nextSeq returns a number that is greater than all before.
func (h *ackTracker) nextSeq() uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.seq++
	return h.seq
}

func (h *ackTracker) recordAck(node raft.ServerID, sent uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.acked[node] = max(h.acked[node], sent)
}

// ackedSince reports whether a node has taken what was sent behind a mark.
func (h *ackTracker) ackedSince(node raft.ServerID, since uint64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.acked[node] > since
}

// majorityAckedSince reports whether more than half of the voters are self, or have taken what was sent behind a mark.
func (h *ackTracker) majorityAckedSince(all []raft.Server, self raft.ServerID, since uint64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	margin := 0
	for _, s := range all {
		switch {
		case s.Suffrage != raft.Voter:
		case s.ID == self || h.acked[s.ID] > since:
			margin++
		default:
			margin--
		}
	}
	return margin > 0
}

// ackTransport is a transport that notes what was heeded.
type ackTransport struct {
	nodeTransport
	acks *ackTracker
}

// AppendEntries implements raft.Transport.
func (t ackTransport) AppendEntries(id raft.ServerID, at raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	sent := t.acks.nextSeq()
	err := t.nodeTransport.AppendEntries(id, at, req, resp)
	if err == nil && resp.Success {
		t.acks.recordAck(id, sent)
	}
	return err
}
