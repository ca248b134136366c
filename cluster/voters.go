package cluster

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// This file manages the membership of the Raft cluster of job managers: each replica's identity, the list of members,
// and their votes. remove.go removes members.
//
// A new job manager joins as a standby (a non-voter), and gets a vote only after it has caught up with the log.
//
// Invariants:
//   - A replica's node id and cluster id are stored with its log, and never change. Its address may change.
//   - No two members have the same address in Raft's configuration.
//   - Promotions aim at an odd number of voters, at most five. An even number tolerates no more failures than the odd
//     number below it.

// An Identity names a replica of the log. It is stored in the replica's log file.
type Identity struct {
	Node    string // unique in the cluster
	Cluster string // globally unique; replicas of different clusters do not connect

	joined bool // the replica joined an existing cluster, so it must not bootstrap one
}

// The keys under which the log file stores the identity.
var (
	nodeKey    = []byte("WeirNode")
	clusterKey = []byte("WeirCluster")
	joinedKey  = []byte("WeirJoined")
)

// loadOrCreateIdentity returns the identity of the replica in store, and creates one at its first start with a Port.
// The founder of a cluster is called node-1. So is the only voter of an existing log that has no identity yet.
func loadOrCreateIdentity(opts LogOptions, store logStore) (id Identity, err error) {
	get := func(key []byte) string {
		b, gerr := store.Get(key)
		if gerr != nil && !errors.Is(gerr, raftboltdb.ErrKeyNotFound) {
			err = errors.Join(err, gerr)
		}
		return string(b)
	}
	id = Identity{Node: get(nodeKey), Cluster: get(clusterKey), joined: get(joinedKey) != ""}
	if err != nil {
		return id, fmt.Errorf("cluster: who this voter is: %w", err)
	}
	if id.Cluster != "" || opts.Port == nil { // a replica without a Port has no peers, and needs no cluster id
		id.Node = cmp.Or(id.Node, opts.Node, "node-1")
		return id, nil
	}
	last, err := store.LastIndex()
	if err != nil {
		return id, err
	}
	id.Cluster, id.Node = randomName(), "node-1"
	joinedCluster := ""
	if last == 0 && opts.Join != nil { // a replica that already has entries cannot join another cluster's log
		if joinedCluster, err = opts.Join(); err != nil {
			return id, err
		}
	}
	if joinedCluster != "" {
		id.Cluster, id.joined, id.Node = joinedCluster, true, "node-"+randomName()[:6]
		err = store.Set(joinedKey, []byte("yes"))
	}
	// The cluster id is written last, because it marks the identity as complete.
	return id, errors.Join(err, store.Set(nodeKey, []byte(id.Node)), store.Set(clusterKey, []byte(id.Cluster)))
}

func randomName() string {
	b := make([]byte, 8)
	rand.Read(b) // it never fails
	return hex.EncodeToString(b)
}

// A Voter is a member of the Raft cluster. Despite the name, it may be a standby without a vote.
type Voter struct {
	Node    string `json:"id"`
	Address string `json:"address"` // "" if another node has taken it and its new one is not known yet
	Leads   bool   `json:"leads,omitempty"`
	Standby bool   `json:"standby,omitempty"` // it replicates the log, but has no vote
	Missing bool   `json:"missing,omitempty"` // it misses heartbeats; only the leader knows that
	Version string `json:"version,omitempty"` // its version of Weir, if the caller has asked it
	Sick    string `json:"sick,omitempty"`    // why it cannot write to its disks, if the caller has found out
}

// unreachableNodes has the nodes to which this node's heartbeats currently fail.
type unreachableNodes struct {
	mu    sync.Mutex
	nodes map[raft.ServerID]bool // guarded by mu
}

// observe is a raft.FilterFn that is used as a callback. It returns false, because the observer has no channel.
func (m *unreachableNodes) observe(o *raft.Observation) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch o := o.Data.(type) {
	case raft.RaftState: // this node's role has changed, so what it saw as leader is outdated
		m.nodes = map[raft.ServerID]bool{}
	case raft.FailedHeartbeatObservation:
		m.nodes[o.PeerID] = true
	case raft.ResumedHeartbeatObservation:
		delete(m.nodes, o.PeerID)
	}
	return false
}

// Self returns the identity of this replica.
func (l *Log) Self() Identity { return l.self }

// Leads returns the current term, and whether this node believes that it is the leader. Verify confirms that.
func (l *Log) Leads() (term uint64, ok bool) {
	term = l.raft.CurrentTerm()
	return term, l.raft.State() == raft.Leader && !l.abstention.forbids(term)
}

// LeaderChanges signals that this node has gained or lost the leadership. Signals may be dropped, so the receiver must
// call Leads.
func (l *Log) LeaderChanges() <-chan bool { return l.raft.LeaderCh() }

// Leader returns the address of the leader, or "" while none is known.
func (l *Log) Leader() string {
	address, _ := l.raft.LeaderWithID()
	return string(address)
}

// KeepsUp reports whether this node has caught up: it knows a leader, and has applied all entries that it knows to be
// committed.
func (l *Log) KeepsUp() bool {
	return l.Leader() != "" && l.raft.AppliedIndex() > 0 && l.raft.AppliedIndex() == l.raft.CommitIndex()
}

// Voters returns all members, including standbys, according to this node's copy of the configuration.
func (l *Log) Voters() (out []Voter, err error) {
	f := l.raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return nil, fmt.Errorf("cluster: voters: %w", err)
	}
	_, leader := l.raft.LeaderWithID()
	l.unreachable.mu.Lock()
	defer l.unreachable.mu.Unlock()
	for _, s := range f.Configuration().Servers {
		out = append(out, Voter{string(s.ID), dialableAddress(string(s.Address)), s.ID == leader,
			s.Suffrage != raft.Voter, l.unreachable.nodes[s.ID], "", ""})
	}
	return out, nil
}

const configChangeTimeout = 10 * time.Second

// Admit adds a node as a standby, or records the new address of a member. Only the leader can do that.
func (l *Log) Admit(node, address string) error {
	all, err := l.Voters()
	if err != nil {
		return err
	}
	member := slices.ContainsFunc(all, func(v Voter) bool { return v.Node == node })
	i := slices.IndexFunc(all, func(v Voter) bool { return v.Address == address })
	if i >= 0 {
		holder := all[i].Node
		if holder == node {
			return nil
		}
		// Only an existing member may take over an address, and only if the holder no longer answers there.
		if !member || l.peers.answersAs(address, holder) {
			return fmt.Errorf("%s is the address of job manager %s already: give this one another, or remove that one with weir nodes remove %s", address, holder, holder)
		}
		// The holder has moved too. Raft accepts no address twice, so the holder gets a placeholder until it announces
		// its new one.
		if err := l.setAddress(holder, movedPrefix+holder); err != nil {
			return err
		}
	}
	return l.setAddress(node, address)
}

// setAddress records the address of a node. With AddNonvoter, a voter keeps its vote and a new node gets none.
func (l *Log) setAddress(node, address string) error {
	f := l.raft.AddNonvoter(raft.ServerID(node), raft.ServerAddress(address), 0, configChangeTimeout)
	return configChangeError(f.Error())
}

// Promote gives a node a vote.
func (l *Log) Promote(node, address string) error {
	f := l.raft.AddVoter(raft.ServerID(node), raft.ServerAddress(address), 0, configChangeTimeout)
	return configChangeError(f.Error())
}

// configChangeError translates the error of a membership change. It returns nil for nil.
func configChangeError(err error) error {
	if errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipLost) {
		return ErrNotLeader
	}
	if err != nil {
		return fmt.Errorf("cluster: change of the voters: %w", err)
	}
	return nil
}

// Resign transfers the leadership to another voter, if there is one.
func (l *Log) Resign() error {
	err := l.raft.LeadershipTransfer().Error()
	if noOtherVoter(err) {
		return nil
	}
	return err
}

// noOtherVoter reports whether Raft found nobody to take over. It has no error value for that.
func noOtherVoter(err error) bool {
	return err != nil && strings.Contains(err.Error(), "cannot find peer")
}

// Votes returns the standbys that should be promoted now, out of those that have caught up according to keepUp. It
// returns two if the number of voters is odd, one if it is even, and none if there are too few or the voters would
// exceed five.
func Votes(all []Voter, keepUp func(node string) bool) (out []Voter) {
	voters := 0
	for _, v := range all {
		if !v.Standby {
			voters++
		} else if keepUp(v.Node) {
			out = append(out, v)
		}
	}
	n := 2
	if voters%2 == 0 {
		n = 1
	}
	if voters+n > 5 || len(out) < n {
		return nil
	}
	return out[:n]
}
