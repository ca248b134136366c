package journal

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file defines Cluster, one leader's handle on all journals in the checkpoint store. It hands out a single Owner
// per pipeline, lists the journals, and manages the cluster's identity.
//
// The identity is a secret key in the Raft log. The key authenticates the cluster's journal entries (HMAC), and the
// cluster's public name derives from it. A cluster rotates the key when a copy of itself has taken over a journal, or
// any cluster its backups. It then no longer takes its successor's entries for its own.

// Options configures a Cluster. All fields but Backoff are required.
type Options struct {
	Store   objstore.Store
	Backoff objstore.Backoff
	// Append applies a command to the Raft log. It fails if this job manager no longer leads.
	Append func(context.Context, fsm.Command) error
	// Look calls f with the log's state machine, which f must only read.
	Look   func(f func(*fsm.Machine))
	Now    func() time.Time
	Random func() string // returns at least 128 unpredictable bits
}

// A Cluster has the journals as one leader sees them.
type Cluster struct {
	opts Options

	mu     sync.Mutex
	owners map[dataflow.Pipeline]*Owner // guarded by mu
}

// New returns the Cluster of a leader that has claimed nothing yet.
func New(opts Options) *Cluster { return &Cluster{opts: opts, owners: map[dataflow.Pipeline]*Owner{}} }

// Pipeline returns the Owner for a pipeline.
func (c *Cluster) Pipeline(name dataflow.Pipeline) *Owner {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.owners[name] == nil {
		c.owners[name] = &Owner{name: name, busy: semaphore.NewWeighted(1), w: writer{c: c, folder: pipelineFolder(name)}}
	}
	return c.owners[name]
}

// Owners returns all Owners that Pipeline has created, sorted by name.
func (c *Cluster) Owners() (all []*Owner) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(c.owners)) {
		all = append(all, c.owners[name])
	}
	return all
}

// ID returns the name of this cluster in journals, or "" before it has written one.
func (c *Cluster) ID() string {
	key := c.key()
	if key != "" {
		return clusterOf(key)
	}
	return ""
}

// Recovered returns the clusters whose work this one continues.
func (c *Cluster) Recovered() []string { return c.identity().Recovered }

// Succeeds reports whether a backup is that of a cluster which has recovered this one.
func (c *Cluster) Succeeds(b Backup) bool {
	names := slices.Concat(c.identity().Former, []string{c.ID()})
	return slices.ContainsFunc(b.Recovered, func(id string) bool { return slices.Contains(names, id) })
}

// disabled reports whether a test has switched journals off, to show that it fails without them.
func disabled() bool { return failpoint.Off(failpoint.Journal) }

func (c *Cluster) identity() (id fsm.Identity) {
	c.opts.Look(func(m *fsm.Machine) { id = m.Identity() })
	return id
}

func (c *Cluster) key() string { return c.identity().Key }

// Identify gives the cluster its key, unless it has one.
func (c *Cluster) Identify(ctx context.Context) error {
	if c.key() != "" {
		return nil
	}
	return c.opts.Append(ctx, fsm.Command{Identify: &fsm.Identify{Key: c.opts.Random()}})
}

// rotateKey gives the cluster a new key, because another cluster has taken its place. It does nothing if the old key
// has already been replaced.
func (c *Cluster) rotateKey(ctx context.Context, old string) error {
	return c.opts.Append(ctx, fsm.Command{Identify: &fsm.Identify{Key: c.opts.Random(), Replaces: old, Name: clusterOf(old)}})
}

// confirmLeadership fails unless this job manager still leads a cluster that may write journals. It appends a command,
// which the log refuses from a former leader. The command sets the key if there is none, and otherwise changes nothing.
func (c *Cluster) confirmLeadership(ctx context.Context) error {
	return c.opts.Append(ctx, fsm.Command{Identify: &fsm.Identify{Key: c.opts.Random()}})
}

// listFolders returns the names of the folders directly below a prefix, with one request for each.
func (c *Cluster) listFolders(ctx context.Context, prefix string) (names []string, err error) {
	for after := ""; ; {
		page, err := c.listPage(ctx, prefix, after, 1)
		if err != nil || len(page) == 0 {
			slices.Sort(names)
			return names, err
		}
		after = page[0].Key
		name, _, below := strings.Cut(strings.TrimPrefix(after, prefix), "/")
		if below {
			names = append(names, name)
			// Skip the rest of the folder: its names start with a digit or a letter, which sort before "~".
			after = max(after, prefix+name+"/~")
		}
		names = slices.Compact(names)
	}
}

// Names returns the pipelines that have a journal.
func (c *Cluster) Names(ctx context.Context) (names []dataflow.Pipeline, err error) {
	found, err := c.listFolders(ctx, pipelinesFolder)
	for _, name := range found {
		names = append(names, dataflow.Pipeline(name))
	}
	return names, err
}

// Unjournaled returns the pipelines that have objects in the store, but neither a journal nor a record
// in the log. An older version of Weir wrote them.
func (c *Cluster) Unjournaled(ctx context.Context) (names []dataflow.Pipeline, err error) {
	found, err := c.listFolders(ctx, "pipelines/")
	if err != nil {
		return nil, err
	}
	known, err := c.Names(ctx)
	if err != nil {
		return nil, err
	}
	c.opts.Look(func(m *fsm.Machine) { known = append(known, m.Names()...) })
	for _, name := range found {
		if !slices.Contains(known, dataflow.Pipeline(name)) {
			names = append(names, dataflow.Pipeline(name))
		}
	}
	return names, nil
}
