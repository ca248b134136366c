package cluster

import (
	"sync"

	"github.com/hashicorp/raft"
)

// A drainingTransport waits in Close for the heartbeats that are being handled. Raft handles them on the transport's
// goroutines, which its Shutdown does not wait for. One with a new term writes to the store, and panics if that is
// closed. Raft itself ignores the heartbeats that arrive after Shutdown.
type drainingTransport struct {
	ackTransport
	inFlight sync.RWMutex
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
