package web

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster/token"
)

// The limits of the operations on tables, topics, SQL and dead letters.
const (
	defaultPage   = 100
	maxPage       = 1000
	maxRows       = 10_000
	maxReads      = 16 // of tables and topics at a time
	maxStatements = 4
	maxQueues     = 4 // dead-letter queues in memory at a time
	readTimeout   = 30 * time.Second
)

// A gate counts the requests of one kind that are being served.
type gate struct{ inside atomic.Int64 }

// enter admits a request unless there are most already. The caller calls leave unless it gets an error.
func (g *gate) enter(most int64, what string) error {
	if g.inside.Add(1) > most {
		g.leave()
		return api.Errorf(api.Unavailable, "this job manager serves at most %d %s at a time: try again", most, what)
	}
	return nil
}

func (g *gate) leave() { g.inside.Add(-1) }

// within calls work with a context that ends after a time, when the client leaves, or when this job manager stops
// leading. It hides secrets in the error, because work opens the lake or Kafka with them.
func (s *server) within(r *http.Request, limit time.Duration, work func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(r.Context(), limit)
	defer cancel()
	err := s.jobs.WhileLeading(ctx, work)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return api.Errorf(api.Timeout, "the request took longer than its limit of %v; a change that it began may still complete", limit)
	}
	return s.cluster.Secrets().HideError(err)
}

// reading is within for a read of tables or topics.
func (s *server) reading(r *http.Request, work func(context.Context) error) error {
	if err := s.reads.enter(maxReads, "reads of tables and topics"); err != nil {
		return err
	}
	defer s.reads.leave()
	return s.within(r, readTimeout, work)
}

// person returns the caller as the catalog's grants know them.
func (s *server) person(r *http.Request) catalog.Person {
	who := caller(r)
	p := catalog.Person{Admin: who.Role.Allows(token.Admin), Viewer: !seesData(who), Analyst: who.Role == token.Analyst}
	if s.tokens.Secret != "" {
		p.Name, p.ID, p.Groups = who.Name, who.ID, who.Groups
	}
	return p
}

// inRange checks a number of a request's body.
func inRange[N int | int32 | int64](field string, n, most N) error {
	if n < 0 || n > most {
		return api.Errorf(api.InvalidRequest, "%s is %d: want a number from 0 to %d", field, n, most)
	}
	return nil
}

// pageOf returns a page of a list that is sorted by name, and the name after which the next page begins.
func pageOf[T any](all []T, name func(T) string, p api.PageParams) (page []T, next string) {
	page = append([]T{}, slices.DeleteFunc(all, func(v T) bool { return name(v) <= p.After })...)
	if limit := cmp.Or(p.Limit, defaultPage); len(page) > limit {
		return page[:limit], name(page[limit-1])
	}
	return page, ""
}
