package diagnostics

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/control/remote"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/project/erase/search"
)

// This file lets the task managers of other processes take part in the search with which an erasure ends.

// SearchWithin is the time that a node has for one request, which may be for all of its local state.
const SearchWithin = 2 * time.Hour

// Searchers returns the task managers of other processes.
func (d *Service) Searchers() (all []search.Searcher) {
	for _, m := range d.members() {
		if m.Node == "" {
			continue
		}
		do := func(ctx context.Context, r model.SearchRequest) (model.SearchResult, error) {
			return d.search(ctx, m, r)
		}
		all = append(all, search.Searcher{Name: m.Name, Do: do, TakesShared: true})
	}
	return all
}

func (d *Service) search(
	ctx context.Context, m remote.Member, r model.SearchRequest,
) (result model.SearchResult, _ error) {
	request, err := json.Marshal(r)
	if err != nil {
		return result, err
	}
	ctx, cancel := context.WithTimeout(ctx, SearchWithin)
	defer cancel()
	answer, answered := d.Ask(ctx, m, func(to control.To, id int64) control.Message {
		return control.Search{To: to, ID: id, Request: request}
	})
	switch {
	case !answered:
		return result, fmt.Errorf("it was lost, or did not answer within %v", SearchWithin)
	case answer.Error != "":
		return result, errors.New(answer.Error)
	}
	err = json.Unmarshal(answer.Searched, &result)
	return result, err
}

// Ask sends a request to a task manager, and waits for the response until the node is lost or ctx is done.
func (d *Service) Ask(
	ctx context.Context, m remote.Member, newRequest func(to control.To, id int64) control.Message,
) (_ control.Diagnosis, answered bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// A node that is lost never answers, and one that joins again has another id.
	go func() {
		defer cancel()
		isIt := func(other remote.Member) bool { return other.Node == m.Node }
		for slices.ContainsFunc(d.members(), isIt) && clock.Sleep(ctx, clock.Wall(), time.Second) == nil {
		}
	}()
	to := control.To{Node: m.Node, Term: d.opts.Jobs.Term()}
	return d.request(ctx, func(id int64) control.Message { return newRequest(to, id) })
}
