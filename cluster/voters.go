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

// An Identity is what a replica of a log is called. Its folder keeps it.
type Identity struct {
	Node    string // unique in the cluster
	Cluster string // unique in the world: voters of another one are not listened to

	joined bool // the log began elsewhere
}

// Where a log file has the identity.
var (
	nodeKey    = []byte("WeirNode")
	clusterKey = []byte("WeirCluster")
	joinedKey  = []byte("WeirJoined")
)

// loadOrCreateIdentity returns who the replica in store is. A log of before there were several voters
// has no identity yet; its voter is called node-1.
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
	if id.Cluster != "" || opts.Port == nil {
		id.Node = cmp.Or(id.Node, opts.Node, "node-1")
		return id, nil
	}
	last, err := store.LastIndex()
	if err != nil {
		return id, err
	}
	id.Cluster, id.Node = randomName(), "node-1"
	joinedCluster := ""
	if last == 0 && opts.Join != nil {
		if joinedCluster, err = opts.Join(); err != nil {
			return id, err
		}
	}
	if joinedCluster != "" {
		id.Cluster, id.joined, id.Node = joinedCluster, true, "node-"+randomName()[:6]
		err = store.Set(joinedKey, []byte("yes"))
	}
	return id, errors.Join(err, store.Set(nodeKey, []byte(id.Node)), store.Set(clusterKey, []byte(id.Cluster)))
}

func randomName() string {
	b := make([]byte, 8)
	rand.Read(b) // it never fails
	return hex.EncodeToString(b)
}

// A Voter is a node that has the log.
type Voter struct {
	Node    string `json:"id"`
	Address string `json:"address"` // "" if another node has taken it and its new one is not known yet
	Leads   bool   `json:"leads,omitempty"`
	Standby bool   `json:"standby,omitempty"` // it follows, without a vote
	Missing bool   `json:"missing,omitempty"` // the one that leads gets no answer from it, and says so
	Version string `json:"version,omitempty"` // of its weir, if it was asked
}

// unreachableNodes are the nodes that do not answer this one since it leads.
type unreachableNodes struct {
	mu    sync.Mutex
	nodes map[raft.ServerID]bool // guarded by mu
}

// observe is a raft.FilterFn: what Raft tells ends here.
func (m *unreachableNodes) observe(o *raft.Observation) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch o := o.Data.(type) {
	case raft.RaftState:
		m.nodes = map[raft.ServerID]bool{}
	case raft.FailedHeartbeatObservation:
		m.nodes[o.PeerID] = true
	case raft.ResumedHeartbeatObservation:
		delete(m.nodes, o.PeerID)
	}
	return false
}

// Self returns who this replica is.
func (l *Log) Self() Identity { return l.self }

// Leads reports whether this node leads, and in which term.
func (l *Log) Leads() (term uint64, ok bool) {
	return l.raft.CurrentTerm(), l.raft.State() == raft.Leader
}

// LeaderChanges may tell that Leads has another answer than before.
func (l *Log) LeaderChanges() <-chan bool { return l.raft.LeaderCh() }

// Leader returns the address of the node that leads, "" while none is known.
func (l *Log) Leader() string {
	address, _ := l.raft.LeaderWithID()
	return string(address)
}

// KeepsUp reports whether this node has all that the leader told it to be decided.
func (l *Log) KeepsUp() bool {
	return l.Leader() != "" && l.raft.AppliedIndex() > 0 && l.raft.AppliedIndex() == l.raft.CommitIndex()
}

// Voters returns all nodes that have the log, as this one knows them.
func (l *Log) Voters() (out []Voter, err error) {
	f := l.raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return nil, fmt.Errorf("cluster: voters: %w", err)
	}
	_, leader := l.raft.LeaderWithID()
	l.unreachable.mu.Lock()
	defer l.unreachable.mu.Unlock()
	for _, s := range f.Configuration().Servers {
		out = append(out, Voter{string(s.ID), dialableAddress(string(s.Address)), s.ID == leader, s.Suffrage != raft.Voter, l.unreachable.nodes[s.ID], ""})
	}
	return out, nil
}

const configChangeTimeout = 10 * time.Second

// Admit makes a node follow the log, or notes its new address. Only the leader can.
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
		if !member || l.peers.answersAs(address, holder) {
			return fmt.Errorf("%s is the address of job manager %s already: give this one another, or remove that one with weir nodes remove %s", address, holder, holder)
		}
		// The holder has moved too. Raft takes no address twice, so the holder has none until it announces its own.
		if err := l.setAddress(holder, movedPrefix+holder); err != nil {
			return err
		}
	}
	return l.setAddress(node, address)
}

// setAddress sets the address of a node. A voter keeps its vote, and a new node gets none.
func (l *Log) setAddress(node, address string) error {
	return configChangeError(l.raft.AddNonvoter(raft.ServerID(node), raft.ServerAddress(address), 0, configChangeTimeout).Error())
}

// Promote gives a node a vote.
func (l *Log) Promote(node, address string) error {
	return configChangeError(l.raft.AddVoter(raft.ServerID(node), raft.ServerAddress(address), 0, configChangeTimeout).Error())
}

func configChangeError(err error) error {
	if errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipLost) {
		return ErrNotLeader
	}
	if err != nil {
		return fmt.Errorf("cluster: change of the voters: %w", err)
	}
	return nil
}

// Resign lets another voter lead, if there is one.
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

// Votes returns which of the standbys that keep up are to vote now. The number of voters
// stays odd, for an even one survives no more losses than the one below; five are enough.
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
