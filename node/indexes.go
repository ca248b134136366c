package node

import (
	"context"
	"sync"

	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/sql/index"
)

// This file opens the indexes from which the leader answers the REST API's key lookups in tables. They are opened at
// the first lookup, so a cluster without lookups pays nothing. They are never reopened after the Cluster is closed.

// lookupCacheBytes is small, because serving is not the main work of a job manager.
const lookupCacheBytes = 64 << 20

// lazyIndexes holds the index set once it has been opened.
type lazyIndexes struct {
	mu     sync.Mutex
	set    *index.Set
	closed bool
}

// Indexes returns the indexes for the lookups of the REST API, and opens them if necessary.
func (c *Cluster) Indexes(ctx context.Context) (*index.Set, error) {
	x := &c.indexes
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.closed {
		return nil, jobmanager.ErrNotLeading
	}
	if x.set != nil {
		return x.set, nil
	}
	lake, err := c.Lake()
	if err == nil {
		o := index.Options{Lake: lake, Temp: c.opts.Dir, CacheBytes: lookupCacheBytes, OnDemand: true, Log: c.opts.Log}
		x.set, err = index.Open(ctx, o)
	}
	return x.set, err
}

func (x *lazyIndexes) close() error {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.closed = true
	if x.set == nil {
		return nil
	}
	return x.set.Close()
}
