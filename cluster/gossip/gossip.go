// Package gossip lets the processes of a cluster discover each other: which members exist, which of them are job
// managers, and how busy they are. A process that knows the address of one member finds all the others.
//
// Gossip is only a hint, and may be outdated or wrong. No process loses anything that it owns because of gossip. That
// takes an expired lease and an entry in the Raft log.
//
// Gossip is encrypted with a key derived from the cluster secret. Without a secret it is unencrypted and stays on the
// loopback interface, where every process could know any key. No flag allows unencrypted gossip on a network, because a
// flag that a first trial needs would be copied to production.
//
// Concurrency: a Gossip may be used from any goroutine. Durability: none.
package gossip

import (
	"encoding/json"
	"io"
	"log"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/disk"
)

// This file runs hashicorp/memberlist, an implementation of the SWIM protocol, and keeps a copy of its member list. A
// member's name is the address of its cluster.Port, and its metadata has its role, its load and the state of
// its disks. memberlist does not rejoin by itself after a network partition, so a loop keeps contacting the seeds.

// Options configures a Gossip. Port is required.
type Options struct {
	Port       *cluster.Port   // the process's listener, which gossip shares
	Keys       *cluster.Keys   // if they have a secret, gossip is encrypted with a key derived from it
	Seeds      func() []string // addresses of members to join, of which one is enough; called repeatedly
	JobManager bool            // this process is a job manager
	Load       func() float64  // how busy this node is, where 1 means fully loaded; may be nil
	Disks      *disk.Watcher   // of this node; may be nil
}

// memberMeta is the metadata that a member publishes, as JSON of at most memberlist.MetaMaxSize bytes.
type memberMeta struct {
	JobManager bool    `json:"job_manager,omitempty"`
	Load       float64 `json:"load,omitempty"`
	disk.Report
}

// A Gossip is this process's membership in the gossip protocol.
type Gossip struct {
	opts Options
	list *memberlist.Memberlist
	done chan struct{}
	wg   sync.WaitGroup

	mu sync.Mutex
	// members has the live members by address. It is a copy, because memberlist modifies its nodes while callers read
	// them.
	members map[string]memberMeta
}

const (
	joinInterval     = 500 * time.Millisecond
	publishEvery     = 10 // seconds
	broadcastTimeout = 500 * time.Millisecond
)

// Start starts to gossip. It joins the seeds in the background.
func Start(o Options) (*Gossip, error) {
	g := &Gossip{opts: o, done: make(chan struct{}), members: map[string]memberMeta{}}
	c := memberlist.DefaultLANConfig()
	c.Name, c.Transport = o.Port.Address(), newTransport(o.Port)
	c.Delegate, c.Events = delegate{g}, events{g}
	c.DisableTcpPings = true // they are a fallback for UDP, and this transport already uses TCP
	c.Logger = log.New(io.Discard, "", 0)
	var err error
	keys := o.Keys.DeriveAll(keyUse)
	if keys != nil {
		c.Keyring, err = memberlist.NewKeyring(keys, keys[0])
		if err != nil {
			return nil, err
		}
	}
	if g.list, err = memberlist.Create(c); err != nil {
		return nil, err
	}
	g.wg.Go(g.joinLoop)
	g.wg.Go(g.publishLoop)
	if c.Keyring != nil {
		g.wg.Go(func() { g.followSecrets(c.Keyring) })
	}
	return g, nil
}

// joinLoop keeps joining missing seeds until the Gossip is closed.
func (g *Gossip) joinLoop() {
	joinTimer := time.NewTimer(joinInterval)
	defer joinTimer.Stop()
	for {
		seeds := g.seedsToJoin()
		if len(seeds) > 0 {
			_, _ = g.list.Join(seeds) // a failure is retried in the next round
		}
		select {
		case <-joinTimer.C:
			joinTimer.Reset(clock.InStep(clock.Wall(), joinInterval))
		case <-g.done:
			return
		}
	}
}

// publishLoop publishes this node's metadata periodically, and at once when the node gets sick or recovers. It is apart
// from joinLoop, which may wait for seconds for a seed.
func (g *Gossip) publishLoop() {
	var published disk.Report
	for n := 1; ; n++ {
		select {
		case <-time.After(clock.InStep(clock.Wall(), time.Second)):
		case <-g.done:
			return
		}
		now := g.opts.Disks.Report()
		if n%publishEvery == 0 || now.Sick != published.Sick || len(now.Disks) != len(published.Disks) {
			published = now
			_ = g.list.UpdateNode(broadcastTimeout) // after a timeout, it only arrives late
		}
	}
}

// seedsToJoin returns the seeds to contact now. A job manager contacts every seed that is not a member, so that the two
// sides of a healed partition merge again. Other processes do so only while they know no job manager.
func (g *Gossip) seedsToJoin() (out []string) {
	if !g.opts.JobManager && len(g.JobManagers()) > 0 {
		return nil
	}
	members := g.list.Members()
	for _, seed := range g.opts.Seeds() {
		seed = strings.TrimSpace(seed)
		// memberlist takes a seed as NAME/ADDRESS, so a name cannot contain a slash. The transport dials the name.
		if !strings.Contains(seed, "/") &&
			!slices.ContainsFunc(members, func(n *memberlist.Node) bool { return n.Name == seed }) {
			out = append(out, seed+"/"+placeholderAddr.String())
		}
	}
	return out
}

// JobManagers returns the sorted addresses of the job managers that are believed to be alive.
func (g *Gossip) JobManagers() (out []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for name, m := range g.members {
		if m.JobManager {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}

// Loads returns how busy members are, by address.
func (g *Gossip) Loads() map[string]float64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	out := map[string]float64{}
	for name, m := range g.members {
		out[name] = m.Load
	}
	return out
}

// Disks returns the state of the disks of all live members, by address. That of an older release is empty.
func (g *Gossip) Disks() map[string]disk.Report {
	g.mu.Lock()
	defer g.mu.Unlock()
	out := map[string]disk.Report{}
	for name, m := range g.members {
		out[name] = m.Report
	}
	return out
}

// Close announces that this process leaves, and stops gossiping.
func (g *Gossip) Close() error {
	close(g.done)
	g.wg.Wait()
	_ = g.list.Leave(broadcastTimeout) // members that miss this soon detect the absence themselves
	return g.list.Shutdown()
}

// delegate implements memberlist.Delegate.
type delegate struct{ g *Gossip }

func (d delegate) NodeMeta(limit int) []byte {
	m := memberMeta{JobManager: d.g.opts.JobManager, Report: d.g.opts.Disks.Report()}
	if d.g.opts.Load != nil {
		m.Load = d.g.opts.Load()
	}
	return m.encode(limit)
}

// encode returns the JSON of m in at most limit bytes, because memberlist panics at more. Long paths cost first the
// figures of disks, and then the start of the cause.
func (m memberMeta) encode(limit int) []byte {
	for {
		b, _ := json.Marshal(m) // nil if the load is NaN or infinite
		switch {
		case len(b) <= limit:
			return b
		case len(m.Disks) > 0:
			m.Disks = m.Disks[:len(m.Disks)-1]
		default:
			m.Sick = m.Sick[len(m.Sick)/2:]
		}
	}
}

func (delegate) NotifyMsg([]byte)                {}
func (delegate) GetBroadcasts(int, int) [][]byte { return nil }
func (delegate) LocalState(bool) []byte          { return nil }
func (delegate) MergeRemoteState([]byte, bool)   {}

// events implements memberlist.EventDelegate. Its methods are called with memberlist's lock held, so they must not call
// memberlist.
type events struct{ g *Gossip }

func (e events) NotifyJoin(n *memberlist.Node) {
	var m memberMeta
	_ = json.Unmarshal(n.Meta, &m) // metadata of a newer version may not decode; the member still counts
	e.g.mu.Lock()
	defer e.g.mu.Unlock()
	e.g.members[n.Name] = m
}

func (e events) NotifyUpdate(n *memberlist.Node) { e.NotifyJoin(n) }

func (e events) NotifyLeave(n *memberlist.Node) {
	e.g.mu.Lock()
	defer e.g.mu.Unlock()
	delete(e.g.members, n.Name)
}
