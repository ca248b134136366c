package node

import (
	"context"
	"sync"

	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/sql/index"
)

// lookupCacheBytes is small, because serving is not the main work of a job manager.
const lookupCacheBytes = 64 << 20

// lazyIndexes cost a cluster nothing before its first lookup.
type lazyIndexes struct {
	mu     sync.Mutex
	set    *index.Set
	closed bool
}

// Indexes returns those that answer the lookups of the REST API.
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
