package status

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/background"
	"github.com/weirstream/weir/project/lineage"
)

const (
	tablesEvery = 2 * time.Second // at most so often; reads that take long are repeated less often
	topicsEvery = 5 * time.Second
	readsEvery  = time.Minute // at least so often, while somebody asks
	knownFor    = 2 * readsEvery
)

// A FreshnessCache reads the freshness of datasets in the background. The lake and each Kafka connection are read
// separately, so one that is down delays nothing else. Its exported fields are required.
type FreshnessCache struct {
	// Read is Observer.Freshness with a context of its own.
	Read func(*api.Project, []api.Dataset) map[api.Dataset]Freshness
	Now  func() time.Time

	firsts atomic.Int64

	mu     sync.Mutex
	known  map[api.Dataset]Freshness
	pacers map[origin]*background.Pacer
}

// An origin is a Kafka connection of a project, or the lake.
type origin struct {
	topics              bool
	project, connection string
}

// Firsts counts the reads of datasets of which nothing was known.
func (c *FreshnessCache) Firsts() int64 { return c.firsts.Load() }

// Get returns what is known of some datasets, each with the project whose settings reach it, and starts the reads that
// are due. It waits, until ctx ends, only for the reads that it starts of datasets of which nothing is known.
func (c *FreshnessCache) Get(ctx context.Context, datasets map[api.Dataset]*api.Project) map[api.Dataset]Freshness {
	groups, unknown, now := map[origin][]api.Dataset{}, map[origin]bool{}, c.Now()
	c.mu.Lock()
	if c.known == nil {
		c.known = map[api.Dataset]Freshness{}
	}
	maps.DeleteFunc(c.known, func(d api.Dataset, f Freshness) bool { return datasets[d] == nil || now.Sub(f.Read) > knownFor })
	pacers := map[origin]*background.Pacer{}
	for d, p := range datasets {
		var from origin
		if d.Kind == api.TopicDataset {
			from = origin{true, p.Name, d.Connection}
		} else if !lineage.HasFreshness(d) {
			continue
		}
		_, known := c.known[d]
		groups[from], unknown[from] = append(groups[from], d), unknown[from] || !known
		if pacers[from] = c.pacers[from]; pacers[from] == nil {
			pacers[from] = new(background.Pacer)
		}
	}
	c.pacers = pacers
	c.mu.Unlock()

	var waits sync.WaitGroup
	for from, some := range groups {
		pace, p := background.Pace{Least: tablesEvery, Most: readsEvery, Urgent: unknown[from]}, datasets[some[0]]
		if from.topics {
			pace.Least = topicsEvery
		}
		waits.Go(func() { pacers[from].Run(ctx, pace, func() { c.refresh(p, some, pace.Urgent) }) })
	}
	waits.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.known)
}

func (c *FreshnessCache) refresh(p *api.Project, datasets []api.Dataset, first bool) {
	began := c.Now()
	read := c.Read(p, datasets)
	c.mu.Lock()
	defer c.mu.Unlock()
	for d, f := range read {
		f.Read = began
		c.known[d] = f
	}
	if first {
		c.firsts.Add(1)
	}
}
