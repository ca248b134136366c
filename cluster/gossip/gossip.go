// Package gossip tells the processes of a cluster of each other: who is there, where its job
// managers are, and how busy its nodes are. Who knows one member finds them all.
//
// It is hearsay. Nothing that a process owns is taken from it because of gossip: that takes a
// lease that ran out and an entry of the Raft log.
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
)

// Options configures a Gossip. Port is required.
type Options struct {
	Port       *cluster.Port   // where others reach this process, for gossip too
	Keys       *cluster.Keys   // gossip is encrypted by their secret, if they have one
	Seeds      func() []string // members to ask, any one is enough; asked again as long as that is of use
	JobManager bool            // this process is one
	Load       func() float64  // how busy this node is, 1 being all it can; nil: not told
}

// memberMeta is what a member says of itself, at most memberlist.MetaMaxSize bytes.
type memberMeta struct {
	JobManager bool    `json:"job_manager,omitempty"`
	Load       float64 `json:"load,omitempty"`
}

// A Gossip is this process among the members.
type Gossip struct {
	opts Options
	list *memberlist.Memberlist
	done chan struct{}
	wg   sync.WaitGroup

	mu      sync.Mutex
	members map[string]memberMeta // by address; memberlist changes its own under whoever reads them
}

const (
	joinInterval     = 500 * time.Millisecond
	loadInterval     = 10 * time.Second
	broadcastTimeout = 500 * time.Millisecond
)

// Start begins to look for others.
func Start(o Options) (*Gossip, error) {
	g := &Gossip{opts: o, done: make(chan struct{}), members: map[string]memberMeta{}}
	c := memberlist.DefaultLANConfig()
	c.Name, c.Transport = o.Port.Address(), newTransport(o.Port)
	c.Delegate, c.Events = delegate{g}, events{g}
	c.DisableTcpPings = true // all of it is TCP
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
	if c.Keyring != nil {
		g.wg.Go(func() { g.followSecrets(c.Keyring) })
	}
	return g, nil
}

// joinLoop joins the others, also after a time in which they could not be reached.
func (g *Gossip) joinLoop() {
	joinTimer, loadTicker := time.NewTimer(joinInterval), time.NewTicker(loadInterval)
	defer joinTimer.Stop()
	defer loadTicker.Stop()
	for {
		seeds := g.seedsToJoin()
		if len(seeds) > 0 {
			_, _ = g.list.Join(seeds) // again soon
		}
		select {
		case <-joinTimer.C:
			joinTimer.Reset(clock.InStep(clock.Wall(), joinInterval))
		case <-loadTicker.C:
			_ = g.list.UpdateNode(broadcastTimeout) // a hint that is late
		case <-g.done:
			return
		}
	}
}

// seedsToJoin returns the seeds that are to be asked: a job manager asks all that it does not hear
// of, so that two halves of a cluster meet again; others do while they know no job manager.
func (g *Gossip) seedsToJoin() (out []string) {
	if !g.opts.JobManager && len(g.JobManagers()) > 0 {
		return nil
	}
	members := g.list.Members()
	for _, seed := range g.opts.Seeds() {
		seed = strings.TrimSpace(seed)
		if !strings.Contains(seed, "/") && !slices.ContainsFunc(members, func(n *memberlist.Node) bool { return n.Name == seed }) {
			out = append(out, seed+"/"+placeholderAddr.String())
		}
	}
	return out
}

// JobManagers returns where the job managers are that are said to be there.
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

// Close tells the others that this process leaves.
func (g *Gossip) Close() error {
	close(g.done)
	g.wg.Wait()
	_ = g.list.Leave(broadcastTimeout) // who does not hear it misses this process soon
	return g.list.Shutdown()
}

// delegate implements memberlist.Delegate.
type delegate struct{ g *Gossip }

func (d delegate) NodeMeta(int) []byte {
	m := memberMeta{JobManager: d.g.opts.JobManager}
	if d.g.opts.Load != nil {
		m.Load = d.g.opts.Load()
	}
	b, err := json.Marshal(m)
	if err != nil {
		return nil // the load is no number
	}
	return b
}

func (delegate) NotifyMsg([]byte)                {}
func (delegate) GetBroadcasts(int, int) [][]byte { return nil }
func (delegate) LocalState(bool) []byte          { return nil }
func (delegate) MergeRemoteState([]byte, bool)   {}

// events implements memberlist.EventDelegate. Its calls hold memberlist's lock.
type events struct{ g *Gossip }

func (e events) NotifyJoin(n *memberlist.Node) {
	var m memberMeta
	_ = json.Unmarshal(n.Meta, &m) // a newer weir may say it otherwise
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
