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

// This file connects the replicas of the Raft log to each other, by node id rather than by address.
//
// Job managers may come back at other addresses, as containers do. The addresses in Raft's configuration cannot be
// corrected without a leader, so they are only hints, and an address at which a node was seen recently is tried first.
// After a move, another replica may listen at a node's old address. If it answered in that node's name, its vote would
// count twice.
//
// Invariants:
//   - Each new connection is checked against the id of the node that Raft wants to reach. Only versions that are too
//     old to report their id are exempt.
//   - Replicas of different clusters never connect, because the kind of the connection contains the cluster's id.
//   - An isolated replica neither dials nor accepts Raft connections.

// peers dials and accepts the Raft connections of one replica. It implements raft.StreamLayer.
type peers struct {
	net.Listener
	port       *Port
	kind       string       // the Port's kind of connection for this cluster's Raft traffic
	idListener net.Listener // serves this node's id
	isolated   atomic.Bool  // see LogOptions.Isolated

	mu         sync.Mutex
	discovered map[string]string // addresses by node id, from Log.Found; guarded by mu
}

// idSuffix is appended to peers.kind for the connections on which a replica serves its node id.
const idSuffix = "-id"

// movedPrefix begins the placeholder that Raft's configuration has for a node whose address another node has taken.
const movedPrefix = "moved/"

// dialableAddress returns an address from Raft's configuration, or "" if it is a placeholder.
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
	// The id must be served first. Otherwise a caller could connect, get no id, and take this node for an older
	// version.
	p.idListener = port.serveQuery(p.kind+idSuffix, func() any { return self.Node })
	p.Listener = port.Take(p.kind)
	return p
}

// Connect ends the isolation of LogOptions.Isolated.
func (l *Log) Connect() { l.peers.isolated.Store(false) }

// Connected reports whether the replica exchanges entries and votes with the others.
func (l *Log) Connected() bool { return !l.peers.isolated.Load() }

// Found records the address at which another node was seen, which may differ from its address in the log.
func (l *Log) Found(node, address string) {
	l.peers.mu.Lock()
	defer l.peers.mu.Unlock()
	l.peers.discovered[node] = address
}

// Accept implements net.Listener. It drops incoming connections while the replica is isolated.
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

// Dial implements raft.StreamLayer. target is "NODE ADDRESS", as dialTarget builds it.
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
	// Fall back to the recorded address, with a new timeout because the first may be used up. The discovered address is
	// forgotten only if the recorded one works.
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

// dialNode connects to an address, and checks that the expected node listens there.
func (p *peers) dialNode(ctx context.Context, node, address string) (net.Conn, error) {
	if address == "" {
		return nil, fmt.Errorf("the address of job manager %s is not known", node)
	}
	c, err := p.port.Dial(ctx, address, p.kind)
	if err != nil {
		return nil, err
	}
	// The id is requested after connecting. If the process was replaced in between, c is dead and can do no harm. In
	// the other order, c could lead to an unchecked process.
	var actual string
	err = p.port.query(ctx, address, p.kind+idSuffix, &actual)
	if err == nil && actual == node {
		return c, nil
	}
	c.Close()
	if err != nil {
		return nil, err
	}
	return nil, fmt.Errorf("job manager %s is at %s, where %s used to be", actual, address, node)
}

// answersAs reports whether the replica at an address has the given node id.
func (p *peers) answersAs(address, node string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), handshakeTimeout)
	defer cancel()
	var actual string
	return p.port.query(ctx, address, p.kind+idSuffix, &actual) == nil && actual == node
}

// nodeTransport is a Raft transport that passes the node's id to peers.Dial as part of the address. That also keeps the
// pooled connections of different nodes separate. It sends nothing that would make or keep an
// abstaining replica the leader.
type nodeTransport struct {
	*raft.NetworkTransport
	abstention *abstention
}

func dialTarget(id raft.ServerID, at raft.ServerAddress) raft.ServerAddress {
	return raft.ServerAddress(id) + " " + at
}

// AppendEntries implements raft.Transport.
func (t nodeTransport) AppendEntries(
	id raft.ServerID, at raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if t.abstention.forbids(req.Term) {
		return errAbstains
	}
	return t.NetworkTransport.AppendEntries(id, dialTarget(id, at), req, resp)
}

// RequestVote implements raft.Transport.
func (t nodeTransport) RequestVote(
	id raft.ServerID, at raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	if t.abstention.forbids(req.Term) {
		return errAbstains
	}
	return t.NetworkTransport.RequestVote(id, dialTarget(id, at), req, resp)
}

// RequestPreVote implements raft.WithPreVote.
func (t nodeTransport) RequestPreVote(
	id raft.ServerID, at raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	if t.abstention.forbids(req.Term) {
		return errAbstains
	}
	return t.NetworkTransport.RequestPreVote(id, dialTarget(id, at), req, resp)
}

// InstallSnapshot implements raft.Transport.
func (t nodeTransport) InstallSnapshot(
	id raft.ServerID, at raft.ServerAddress,
	req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	return t.NetworkTransport.InstallSnapshot(id, dialTarget(id, at), req, resp, data)
}

// TimeoutNow implements raft.Transport.
func (t nodeTransport) TimeoutNow(
	id raft.ServerID, at raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse,
) error {
	return t.NetworkTransport.TimeoutNow(id, dialTarget(id, at), req, resp)
}
