package cluster

import (
	"sync"

	"github.com/hashicorp/raft"
)

// This file closes a race in the shutdown of hashicorp/raft. The library handles heartbeats on the transport's
// goroutines, and its Shutdown does not wait for those. A heartbeat with a new term writes to the log store, and panics
// if the store is already closed.
//
// The transport here makes Close, which Shutdown calls, wait for the heartbeats that are being handled. Raft itself
// ignores those that arrive later. So no heartbeat uses the store after Shutdown has returned.

// A drainingTransport is a Raft transport whose Close waits for running heartbeat handlers.
type drainingTransport struct {
	ackTransport
	inFlight sync.RWMutex // each running handler holds the read lock, and Close takes the write lock
}

// SetHeartbeatHandler implements raft.Transport.
func (t *drainingTransport) SetHeartbeatHandler(handle func(raft.RPC)) {
	t.ackTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		t.inFlight.RLock()
		defer t.inFlight.RUnlock()
		handle(rpc)
	})
}

// Close implements raft.WithClose.
func (t *drainingTransport) Close() error {
	t.inFlight.Lock()
	defer t.inFlight.Unlock()
	return t.ackTransport.Close()
}
