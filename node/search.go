package node

import (
	"context"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/project/erase/search"
)

// This file connects the search with which an erasure ends to the processes of a cluster. Every process has a data
// folder of its own, which only it can search.

// searchNode returns the part of this process that searches files.
func (o *Options) searchNode() search.Node {
	return search.Node{
		Dir: o.Dir, Lake: o.Settings["lake.root"], Checkpoints: o.Checkpoints, Secrets: o.Secrets,
		Open: urlstore.Open, Reach: catalog.Reach,
	}
}

// searchers returns all processes of the cluster.
func searchers(c *Cluster) []search.Searcher {
	// The leader leaves the shared stores to task managers, unless it is the only one.
	all := append(c.Diagnostics.Searchers(), search.Searcher{Name: "the leader", Do: c.opts.searchNode().Do})
	if c.otherSearchers != nil {
		all = append(all, c.otherSearchers()...)
	}
	return all
}

// otherSearchers returns the other job managers. Each has a copy of the Raft log, and what it kept when it led.
func (j *JobManager) otherSearchers() (all []search.Searcher) {
	for _, address := range j.otherAddresses() {
		do := func(ctx context.Context, r model.SearchRequest) (model.SearchResult, error) {
			return j.peers.Search(ctx, address, r)
		}
		all = append(all, search.Searcher{Name: "the job manager " + address, Do: do})
	}
	return all
}
