package web

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/conns"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/web/isolate"
	"github.com/weirstream/weir/web/sqlproc"
)

// The limits of streaming queries.
const (
	maxQueries   = 4 // at a time
	queryTimeout = time.Hour
)

var errQueryTimeout = api.Errorf(api.Timeout, "the query has run for %v, which is the limit: start it again, or make it a materialized view", queryTimeout)

func (s *server) followSQL(w http.ResponseWriter, r *http.Request, _ view) error {
	var in api.FollowRequest
	if err := decodeBody(r, &in); err != nil {
		return err
	}
	project, err := s.sqlProject(r.Context(), in.Project)
	if err != nil {
		return err
	}
	in.Dialect, in.Params = cmp.Or(in.Dialect, project.language().JobDialect()), project.withParams(in.Params)
	grammar, known := sqlproc.Grammars[cmp.Or(in.Dialect, "spark")]
	if !known || grammar == syntax.DuckDB {
		return api.Errorf(api.InvalidRequest, "the dialect of a streaming query is spark or flink, not %.50q", in.Dialect)
	}
	note(r, "statement", withoutStrings(in.Statements, grammar))
	if err := s.queries.enter(maxQueries, "streaming queries"); err != nil {
		return err
	}
	defer s.queries.leave()
	query := isolate.Query{FollowRequest: in, Access: s.cluster.Access.LakeAccess(r.Context())}
	query.Project.Session = project.language().Settings
	if query.Project.Functions, err = s.functionsFor(r, project, in.Statements, grammar); err != nil {
		return err
	}
	query.Kafka = s.cluster.ProjectService.KafkaSettings(r.Context())

	ctx, cancel := context.WithTimeoutCause(r.Context(), queryTimeout, errQueryTimeout)
	defer cancel()
	out := &queryEvents{w: w}
	err = s.jobs.WhileLeading(ctx, func(ctx context.Context) error {
		return query.Run(ctx, s.cluster.Offload, s.Isolated, func(e api.QueryEvent) error {
			if _, err := s.tokens.Who(tokenOf(r)); err != nil {
				return err
			}
			return out.send(e)
		})
	})
	err = s.cluster.Secrets().HideError(cmp.Or(conns.Withdrawn(ctx), err))
	switch {
	case !out.begun:
		return err
	case err == nil:
		_ = out.send(api.QueryEvent{Done: true}) // the client may be gone
	case !errors.Is(context.Cause(r.Context()), context.Canceled):
		_ = out.send(api.QueryEvent{Error: err.Error()})
	}
	return nil
}

// queryEvents writes the response of followSQL, which begins with the first event.
type queryEvents struct {
	w     http.ResponseWriter
	begun bool
}

// send writes an event, or a comment in place of one without fields.
func (q *queryEvents) send(e api.QueryEvent) error {
	if !q.begun {
		beginEvents(q.w)
		q.begun = true
	}
	data, err := json.Marshal(e) // which has no line break
	switch {
	case err != nil:
	case string(data) == "{}":
		_, err = fmt.Fprint(q.w, ": heartbeat\n\n")
	default:
		_, err = fmt.Fprintf(q.w, "data: %s\n\n", data)
	}
	if err != nil {
		return err
	}
	if err := http.NewResponseController(q.w).Flush(); !errors.Is(err, http.ErrNotSupported) {
		return err
	}
	return nil
}
