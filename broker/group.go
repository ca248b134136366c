package broker

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/broker/journal"
	"github.com/weirstream/weir/broker/txn"
)

// The phases of a group, named as DescribeGroups shows them.
const (
	groupEmpty     = "Empty"
	groupJoining   = "PreparingRebalance"  // members join the next generation
	groupAssigning = "CompletingRebalance" // the leader divides the partitions
	groupStable    = "Stable"
)

// A group is a consumer group: its offsets, and its members if it has any. Members
// answer to a leader among them; the group only counts heads. What it waits for is a
// channel of the member that waits.
type group struct {
	*Broker
	name string

	mu       sync.Mutex // guards all below
	phase    string
	deadline time.Duration // monotonic, of the joining
	members  map[string]*member
	invited  map[string]time.Duration // ids that were given out and did not join yet
	offsets  map[txn.Partition]offset
	pending  map[string]map[txn.Partition]bool // by transactional id: offsets in open transactions
	groupEntry
}

// groupEntry is what the journal keeps: a stable generation outlives the broker.
type groupEntry struct {
	Generation   int32          `json:"generation"`
	ProtocolType string         `json:"type"`
	Protocol     string         `json:"protocol"`
	Leader       string         `json:"leader"`
	Members      []*memberEntry `json:"members,omitempty"`
}

type memberEntry struct {
	ID         string        `json:"id"`
	Instance   *string       `json:"instance,omitempty"`
	Client     string        `json:"client"`
	Host       string        `json:"host"`
	Session    time.Duration `json:"session"`
	Rebalance  time.Duration `json:"rebalance"`
	Protocols  []protocol    `json:"protocols"`
	Assignment []byte        `json:"assignment,omitempty"`
}

type protocol struct {
	Name     string `json:"name"`
	Metadata []byte `json:"metadata"`
}

func (p protocol) equal(q protocol) bool {
	return p.Name == q.Name && bytes.Equal(p.Metadata, q.Metadata)
}

type member struct {
	memberEntry
	expires time.Duration // monotonic, of its session
	joined  chan error    // it waits for the next generation; nil: it does not
	synced  chan error    // it waits for its assignment
}

const groupKey = "group/"

func (m *member) metadata(name string) []byte {
	for _, p := range m.Protocols {
		if p.Name == name {
			return p.Metadata
		}
	}
	return nil
}

// tell answers a member that waits.
func tell(wait *chan error, err error) {
	if *wait != nil {
		*wait <- err // has room for one
		*wait = nil
	}
}

// groupOf returns a group, which begins to exist by that.
func (b *Broker) groupOf(name string) *group {
	b.mu.Lock()
	defer b.mu.Unlock()
	g := b.groups[name]
	if g == nil {
		g = &group{
			Broker: b, name: name, phase: groupEmpty, members: map[string]*member{}, invited: map[string]time.Duration{},
			offsets: map[txn.Partition]offset{}, pending: map[string]map[txn.Partition]bool{},
		}
		b.groups[name] = g
	}
	return g
}

// findGroup returns nil if there is none of this name.
func (b *Broker) findGroup(name string) *group {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.groups[name]
}

func (b *Broker) allGroups() []*group {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.SortedFunc(maps.Values(b.groups), func(x, y *group) int { return strings.Compare(x.name, y.name) })
}

// loadGroups reads offsets and stable generations.
func (b *Broker) loadGroups() error {
	for name, v := range b.journal.All(groupKey) {
		g := b.groupOf(name)
		if err := unmarshal(v, &g.groupEntry); err != nil {
			return err
		}
		for _, e := range g.Members {
			g.members[e.ID] = &member{memberEntry: *e, expires: b.clock.Monotonic() + e.Session}
			g.phase = groupStable
		}
	}
	return b.loadOffsets()
}

// keep puts the generation into the journal.
func (g *group) keep() error {
	e := g.groupEntry
	e.Members = nil
	if g.phase == groupStable {
		for _, id := range slices.Sorted(maps.Keys(g.members)) {
			e.Members = append(e.Members, &g.members[id].memberEntry)
		}
	}
	return g.journal.Write(journal.Set(groupKey+g.name, e))
}

// rebalance asks all members to join again.
func (g *group) rebalance() {
	g.phase = groupJoining
	wait := time.Duration(0)
	for _, m := range g.members {
		tell(&m.synced, kerr.RebalanceInProgress)
		wait = max(wait, m.Rebalance)
	}
	g.deadline = g.clock.Monotonic() + wait
	g.advance()
}

// advance begins the next generation when all members have joined, or those that did
// not took too long.
func (g *group) advance() {
	if g.phase != groupJoining {
		return
	}
	late := g.clock.Monotonic() >= g.deadline
	for _, m := range g.members {
		if m.joined == nil && !late {
			return
		}
	}
	maps.DeleteFunc(g.members, func(_ string, m *member) bool { return m.joined == nil })
	g.Generation++
	if len(g.members) == 0 {
		g.phase, g.Protocol, g.Leader = groupEmpty, "", ""
		g.log(g.keep())
		return
	}
	g.phase, g.Protocol = groupAssigning, g.vote()
	if g.members[g.Leader] == nil {
		g.Leader = slices.Min(slices.Collect(maps.Keys(g.members)))
	}
	for _, m := range g.members {
		m.Assignment = nil
		m.expires = g.clock.Monotonic() + m.Session
		tell(&m.joined, nil)
	}
}

func (g *group) log(err error) {
	if err != nil {
		g.Broker.log.Warn("the members of a group are not kept", "group", g.name, "error", err)
	}
}

// common lists the protocols that all members but one know, in that one's order; all
// of its own if it is alone.
func (g *group) common(protocols []protocol, but string) (out []string) {
	for _, p := range protocols {
		everywhere := true
		for id, m := range g.members {
			everywhere = everywhere && (id == but || slices.ContainsFunc(m.Protocols, func(q protocol) bool { return q.Name == p.Name }))
		}
		if everywhere {
			out = append(out, p.Name)
		}
	}
	return out
}

// vote chooses the protocol that most members like best of those that all know.
func (g *group) vote() string {
	votes := map[string]int{}
	for id, m := range g.members {
		if names := g.common(m.Protocols, id); len(names) > 0 {
			votes[names[0]]++
		}
	}
	best := ""
	for _, name := range slices.Sorted(maps.Keys(votes)) {
		if votes[name] > votes[best] {
			best = name
		}
	}
	return best
}

// remove takes a member out.
func (g *group) remove(id string) {
	m := g.members[id]
	tell(&m.joined, kerr.UnknownMemberID)
	tell(&m.synced, kerr.UnknownMemberID)
	delete(g.members, id)
	switch {
	case g.phase == groupJoining:
		g.advance()
	default:
		g.rebalance()
	}
}

// expireMembers drops members that said nothing for too long.
func (b *Broker) expireMembers() {
	now := b.clock.Monotonic()
	for _, g := range b.allGroups() {
		g.mu.Lock()
		maps.DeleteFunc(g.invited, func(_ string, until time.Duration) bool { return now >= until })
		for _, id := range slices.Sorted(maps.Keys(g.members)) {
			if m := g.members[id]; m != nil && m.joined == nil && now >= m.expires {
				g.remove(id)
			}
		}
		g.advance()
		g.mu.Unlock()
	}
}

// check tells whether a request comes from a member of this generation; a negative
// generation is not compared.
func (g *group) check(id string, instance *string, generation int32) (*member, error) {
	if instance != nil {
		if m := g.static(*instance); m != nil && m.ID != id {
			return nil, kerr.FencedInstanceID
		}
	}
	m := g.members[id]
	switch {
	case m == nil:
		return nil, kerr.UnknownMemberID
	case generation >= 0 && generation != g.Generation:
		return nil, kerr.IllegalGeneration
	}
	return m, nil
}

// static finds the member of an instance id.
func (g *group) static(instance string) *member {
	for _, m := range g.members {
		if m.Instance != nil && *m.Instance == instance {
			return m
		}
	}
	return nil
}
