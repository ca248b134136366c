package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// peers connects the replicas of a log by node id. It implements raft.StreamLayer.
//
// The addresses in the log are only hints. They cannot be corrected without a leader, and after a move another replica
// may listen at one of them. If it answered in the name of the former holder, its vote would count twice. So each new
// connection is checked against the id of the node that Raft wants.
type peers struct {
	net.Listener
	port       *Port
	kind       string
	idListener net.Listener // tells callers this node's id
	isolated   atomic.Bool

	mu         sync.Mutex
	discovered map[string]string // addresses by node, which are tried before those in the log
}

// idSuffix makes the kind of connection at which a replica tells its node id. An older weir does not take it.
const idSuffix = "-id"

// movedPrefix begins what the log has in place of the address of a node, if another node has taken that.
const movedPrefix = "moved/"

func dialableAddress(recorded string) string {
	if strings.HasPrefix(recorded, movedPrefix) {
		return ""
	}
	return recorded
}

var errIsolated = errors.New("this job manager has not yet compared its settings with the others")

func newPeers(port *Port, self Identity, isolated bool) *peers {
	p := &peers{port: port, kind: "raft-" + self.Cluster, discovered: map[string]string{}}
	p.isolated.Store(isolated)
	p.idListener = port.serveQuery(p.kind+idSuffix, func() any { return self.Node }) // first, or it would pass for an older weir
	p.Listener = port.Take(p.kind)
	return p
}

// Connect ends the isolation of LogOptions.Isolated.
func (l *Log) Connect() { l.peers.isolated.Store(false) }

// Connected reports whether the replica exchanges entries and votes with the others.
func (l *Log) Connected() bool { return !l.peers.isolated.Load() }

// Found tells the replica where another node was seen, which may differ from its address in the log.
func (l *Log) Found(node, address string) {
	l.peers.mu.Lock()
	defer l.peers.mu.Unlock()
	l.peers.discovered[node] = address
}

// Accept implements net.Listener.
func (p *peers) Accept() (net.Conn, error) {
	for {
		c, err := p.Listener.Accept()
		if err != nil || !p.isolated.Load() {
			return c, err
		}
		c.Close()
	}
}

// Close implements net.Listener.
func (p *peers) Close() error { return errors.Join(p.Listener.Close(), p.idListener.Close()) }

// Dial implements raft.StreamLayer for the targets of byNode.
func (p *peers) Dial(target raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if p.isolated.Load() {
		return nil, errIsolated
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	node, recorded, _ := strings.Cut(string(target), " ")
	p.mu.Lock()
	discovered := p.discovered[node]
	p.mu.Unlock()
	if discovered == "" || discovered == recorded {
		return p.dialNode(ctx, node, dialableAddress(recorded))
	}
	c, err := p.dialNode(ctx, node, discovered)
	if err == nil {
		return c, nil
	}
	// A hint that may be stale is kept until the recorded address works, which needs time of its own.
	ctx, cancel = context.WithTimeout(context.Background(), timeout)
	defer cancel()
	c, recordedErr := p.dialNode(ctx, node, dialableAddress(recorded))
	if recordedErr != nil {
		return nil, errors.Join(err, recordedErr)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.discovered, node)
	return c, nil
}

// dialNode connects to a node at an address. It asks for the id afterwards: if the process was replaced in between, the
// connection is dead.
func (p *peers) dialNode(ctx context.Context, node, address string) (net.Conn, error) {
	if address == "" {
		return nil, fmt.Errorf("the address of job manager %s is not known", node)
	}
	c, err := p.port.Dial(ctx, address, p.kind)
	if err != nil {
		return nil, err
	}
	var actual string
	err = p.port.query(ctx, address, p.kind+idSuffix, &actual)
	if errors.As(err, new(*notServedError)) || err == nil && actual == node { // an older weir is known by its address alone
		return c, nil
	}
	c.Close()
	if err != nil {
		return nil, err
	}
	return nil, fmt.Errorf("job manager %s is at %s, where %s used to be", actual, address, node)
}

// answersAs reports whether the replica at an address says that it is a node.
func (p *peers) answersAs(address, node string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), handshakeTimeout)
	defer cancel()
	var actual string
	return p.port.query(ctx, address, p.kind+idSuffix, &actual) == nil && actual == node
}

// nodeTransport is a transport that passes the node's id to peers.Dial along with its address. That also keeps the pooled
// connections of different nodes apart.
type nodeTransport struct{ *raft.NetworkTransport }

func dialTarget(id raft.ServerID, at raft.ServerAddress) raft.ServerAddress {
	return raft.ServerAddress(id) + " " + at
}

// AppendEntries implements raft.Transport.
func (t nodeTransport) AppendEntries(id raft.ServerID, at raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	return t.NetworkTransport.AppendEntries(id, dialTarget(id, at), req, resp)
}

// RequestVote implements raft.Transport.
func (t nodeTransport) RequestVote(id raft.ServerID, at raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return t.NetworkTransport.RequestVote(id, dialTarget(id, at), req, resp)
}

// RequestPreVote implements raft.WithPreVote.
func (t nodeTransport) RequestPreVote(id raft.ServerID, at raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	return t.NetworkTransport.RequestPreVote(id, dialTarget(id, at), req, resp)
}

// InstallSnapshot implements raft.Transport.
func (t nodeTransport) InstallSnapshot(id raft.ServerID, at raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	return t.NetworkTransport.InstallSnapshot(id, dialTarget(id, at), req, resp, data)
}

// TimeoutNow implements raft.Transport.
func (t nodeTransport) TimeoutNow(id raft.ServerID, at raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return t.NetworkTransport.TimeoutNow(id, dialTarget(id, at), req, resp)
}
