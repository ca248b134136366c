package web

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/node/history"
	"github.com/weirstream/weir/schedule/book"
)

func (s *server) historyOperations() []operation {
	return []operation{
		{name: "History", route: "GET /history", role: token.Viewer, viewer: fields{"events": event, "wrong": masked}.view, handler: withQuery(s.history),
			summary: "List what jobs, DAGs and tables did, newest first"},
	}
}

func (s *server) history(r *http.Request, p api.HistoryParams) (api.History, error) {
	limit := 100
	if p.Limit != nil {
		limit = *p.Limit
	}
	tables, err := s.tables()
	if err != nil {
		return api.History{}, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), 10*time.Second)
	defer cancel()
	all, err := tableHistory(ctx, tables, s.person(r))
	if err != nil {
		return all, err
	}
	all.Events = append(all.Events, history.Jobs(s.jobs.Jobs())...)
	s.cluster.Book().Look(func(s *book.State) { all.Events = append(all.Events, history.Runs(s)...) })
	var since time.Time // older events would not be shown
	if newest := history.Newest(slices.Clone(all.Events), p.Of, limit); len(newest) == limit {
		since = newest[limit-1].At
	}
	archived, err := runHistory{s.cluster}.events(ctx, p.Of, since, limit)
	if err != nil {
		all.Problems = append(all.Problems, fmt.Sprintf("older DAG runs could not be read: %v", err))
	}
	all.Events = append([]api.Event{}, history.Newest(append(all.Events, archived...), p.Of, limit)...)
	quotesFor(s.cluster, r).hideInEvents(all.Events)
	return all, nil
}

// tableHistory returns what happened to the tables that somebody has the right to read.
func tableHistory(ctx context.Context, tables *history.Tables, who catalog.Person) (api.History, error) {
	events, unread, err := tables.Look(ctx)
	if err != nil {
		return api.History{Problems: []string{fmt.Sprintf("the tables could not be read: %v", err)}}, nil
	}
	return readable(ctx, tables.Lake, who, events, unread)
}

// readable leaves out the events and the errors of tables that somebody has no right to read.
func readable(ctx context.Context, lake string, who catalog.Person, events []api.Event, unread map[string]error) (all api.History, err error) {
	if lake == "" {
		return all, nil
	}
	names, err := catalog.Open(ctx, lake, clock.Wall())
	if err != nil {
		return all, err
	}
	rights, err := names.Rights(ctx)
	if err != nil {
		return all, err
	}
	denied := func(table string) bool {
		database, name, deeper := strings.Cut(table, ".")
		if !deeper {
			database, name = catalog.Default, table
		}
		return rights.Decide(who, catalog.OnTable(database, name), catalog.Select) != nil
	}
	all.Events = slices.DeleteFunc(events, func(e api.Event) bool { return denied(e.Name) })
	for _, table := range slices.DeleteFunc(slices.Sorted(maps.Keys(unread)), denied) {
		all.Problems = append(all.Problems, fmt.Sprintf("table %s: %v", table, unread[table]))
	}
	return all, nil
}
