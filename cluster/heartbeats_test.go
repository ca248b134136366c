package cluster

import (
	"io"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/weirstream/weir/internal/testenv"
)

func TestCloseWaitsForHeartbeats(t *testing.T) {
	network, err := raft.NewTCPTransport("127.0.0.1:0", nil, 1, time.Minute, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	transport := &drainingTransport{ackTransport: ackTransport{nodeTransport: nodeTransport{NetworkTransport: network}}}
	started, finish := make(chan struct{}), make(chan struct{})
	transport.SetHeartbeatHandler(func(rpc raft.RPC) {
		close(started)
		<-finish
		rpc.Respond(&raft.AppendEntriesResponse{}, nil)
	})
	var running sync.WaitGroup
	defer running.Wait()
	defer close(finish)
	running.Go(func() {
		heartbeat := raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{Addr: []byte("leader")}, Term: 2}
		_ = network.AppendEntries("a", network.LocalAddr(), &heartbeat, &raft.AppendEntriesResponse{}) // Close may cut off the answer
	})
	<-started
	running.Go(func() {
		if err := transport.Close(); err != nil {
			t.Error(err)
		}
	})
	testenv.Eventually(t, "Close to wait or return", func() bool {
		if !transport.inFlight.TryRLock() {
			return true
		}
		defer transport.inFlight.RUnlock()
		return network.IsShutdown()
	})
	if network.IsShutdown() {
		t.Error("the transport was closed during a heartbeat")
	}
}
