package search

import (
	"context"
	"path"
	"slices"
	"sync"

	"github.com/weirstream/weir/internal/model"
)

// This file spreads a search over the processes of a cluster.

// A Searcher is a process of the cluster.
type Searcher struct {
	Name        string
	Do          Func
	TakesShared bool // it is a task manager that can search the stores which all nodes share
}

// An Outcome is that of one root, or of one node's folder.
type Outcome struct {
	Root string
	Node string // the name of the Searcher, for model.NodeRoot
	model.SearchResult
	Err error // why the result is incomplete
}

// Everything searches some shared roots, which this node lists, and then the folder of each process.
func (n Node) Everything(ctx context.Context, r model.SearchRequest, roots []string, all []Searcher) []Outcome {
	// A task manager gets two requests at a time, so that it does not wait for the next.
	free := make(chan Searcher, 2*len(all))
	for _, s := range slices.Concat(all, all) {
		if s.TakesShared {
			free <- s
		}
	}
	parallel := len(free)
	do := func(ctx context.Context, r model.SearchRequest) (model.SearchResult, error) {
		if parallel == 0 {
			return n.Do(ctx, r)
		}
		s := <-free // the sweep makes no more calls than there are entries
		result, err := s.Do(ctx, r)
		if err != nil && ctx.Err() == nil {
			// The node may have been lost. The leader takes its place, which is slow but keeps the proof possible.
			s.Do = n.Do
			result, err = s.Do(ctx, r)
		}
		free <- s
		return result, err
	}
	var outcomes []Outcome
	for _, root := range roots {
		r.Root = root
		result, err := n.sweep(r, max(parallel, 1), do).Run(ctx)
		outcomes = append(outcomes, Outcome{Root: root, SearchResult: result, Err: n.Secrets.HideError(err)})
		r.InState = r.InState || slices.ContainsFunc(result.Files, func(f model.SearchedFile) bool {
			return root == model.CheckpointsRoot && f.Matches != nil && path.Ext(f.Path) == ".data"
		})
	}
	r.Root = model.NodeRoot
	local := make([]Outcome, len(all))
	var nodes sync.WaitGroup
	for i, s := range all {
		nodes.Go(func() {
			result, err := s.Do(ctx, r)
			local[i] = Outcome{Root: r.Root, Node: s.Name, SearchResult: result, Err: err}
		})
	}
	nodes.Wait()
	return append(outcomes, local...)
}
