package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	duckdb "github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/connectors/kafka/fetch"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/project/browse"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/web/sqlproc"
)

// serveRequest is the child's side of package sqlproc.
func serveRequest(ctx context.Context, in io.Reader, out io.Writer) error {
	var req sqlproc.Request
	if err := json.NewDecoder(in).Decode(&req); err != nil {
		return fmt.Errorf("the request of the job manager cannot be read: %w", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer cancel()
		_, _ = io.Copy(io.Discard, in) // an error ends the input too
	}()
	result := &resultPage{page: browse.NewRowPage(req.Limit)}
	if err := runRequest(catalog.WithObserver(ctx, result.observe), req, result); err != nil {
		return json.NewEncoder(out).Encode(sqlproc.Response{Error: withCode(err), Events: result.events})
	}
	answer := api.SQLResult{Rows: result.page.Rows, Done: result.done, Changed: result.changed, Warnings: result.warnings}
	return json.NewEncoder(out).Encode(sqlproc.Response{Result: answer, Events: result.events})
}

// runRequest runs a statement in a session like that of a PostgreSQL client.
func runRequest(ctx context.Context, req sqlproc.Request, out *resultPage) error {
	functions, err := req.Functions.Open()
	if err != nil {
		return err
	}
	s, err := sql.New(ctx, sql.Options{Lake: req.Lake, Confined: true, Dialect: req.Dialect, Params: req.Params, Who: req.Who, Timeout: time.Duration(req.Timeout) * time.Second,
		TimeZone: req.TimeZone, NonANSI: req.ANSI != nil && !*req.ANSI,
		Functions: functions, TrustFunctions: req.Functions.Dir != "",
		External: sql.External{Connectors: connectors(), Warn: out.warn,
			Settings: func(context.Context) (map[string]string, error) { return req.Kafka, nil }},
		Person: func(context.Context) (catalog.Person, error) { return req.Person, nil },
		Sinks:  func(context.Context) []catalog.Sink { return req.Sinks },
		Resolve: func(_ context.Context, name string) (string, bool, error) {
			id, known := req.IDs[name]
			return id, known || req.IDs == nil, nil
		},
	})
	if err != nil {
		return api.Wrap(api.Internal, err)
	}
	if err = s.Run(ctx, limited(req.Statement, sqlproc.Grammars[req.Dialect], req.Limit+1), out); errors.Is(err, browse.ErrPageFull) {
		err = nil
	}
	return errors.Join(err, s.Close())
}

// limited gives a query that has no LIMIT one, because DuckDB computes a whole result before it returns the first row.
// The positions of errors stay the same.
func limited(text string, grammar syntax.Dialect, rows int) string {
	statements := syntax.Split(text, grammar)
	if len(statements) != 1 {
		return text
	}
	statement, err := syntax.Parse(statements[0].Of(text), grammar)
	q, ok := statement.(*syntax.Query)
	if err != nil || !ok || q.Limit != nil {
		return text
	}
	if _, unparsed := q.Body.(*syntax.Raw); unparsed {
		return text
	}
	return fmt.Sprintf("%s\nLIMIT %d", text[:statements[0].To], rows)
}

// withCode turns the error of a statement into one of the REST API.
func withCode(err error) *api.Error {
	e := api.Errorf(api.Refused, "%w", err)
	if coded, ok := errors.AsType[*api.Error](err); ok {
		e.Code = coded.Code
	} else if mistake, ok := errors.AsType[*syntax.Error](err); ok {
		if e.Code = api.InvalidSource; mistake.Line > 0 {
			e.Position = &api.Position{Line: mistake.Line, Column: mistake.Column}
		}
	} else if duck, ok := errors.AsType[*duckdb.Error](err); ok && duckCodes[duck.Type] != "" {
		e.Code = duckCodes[duck.Type]
	}
	switch {
	case errors.As(err, new(*sql.StoppedError)):
		e.Code = api.Timeout
	case errors.As(err, new(*catalog.DeniedError)):
		e.Code = api.Forbidden
	case errors.As(err, new(*sql.NoTableError)), errors.As(err, new(*fetch.MissingError)):
		e.Code = api.NotFound
	case errors.As(err, new(*deltalake.ConflictError)), errors.As(err, new(*catalog.InUseError)):
		e.Code = api.Conflict
	case errors.As(err, new(*sql.BrokenError)):
		e.Code = api.Internal
	}
	return e
}

var duckCodes = map[duckdb.ErrorType]api.Code{
	duckdb.ErrorTypeParser: api.InvalidSource, duckdb.ErrorTypeBinder: api.InvalidSource, duckdb.ErrorTypeCatalog: api.InvalidSource,
	duckdb.ErrorTypePermission: api.Forbidden,
}

// A resultPage is the sql.Output of a request.
type resultPage struct {
	page    *browse.RowPage
	done    string
	changed int64

	mu       sync.Mutex // guards warnings and events, which may come from DuckDB's threads
	warnings []string
	events   []catalog.Event
}

func (r *resultPage) observe(e catalog.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = append(r.events, e)
}

func (r *resultPage) warn(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Contains(r.warnings, text) {
		r.warnings = append(r.warnings, text)
	}
}

// Columns implements sql.Output, as do the others.
func (r *resultPage) Columns(cols []sql.Column) error {
	for _, c := range cols {
		r.page.Columns = append(r.page.Columns, api.Column{Name: c.Name, Type: c.Type})
	}
	return nil
}

// Row adds a row, or ends the statement if the page is full.
func (r *resultPage) Row(values []any) error {
	return r.page.Add(func(i int) any { return sql.JSON(values[i], r.page.Columns[i].Type) })
}

// End has nothing to do.
func (*resultPage) End() error { return nil }

// Done notes what a statement did.
func (r *resultPage) Done(text string, rows int64) error {
	if r.done != "" {
		text = r.done + "; " + text
	}
	r.done, r.changed = text, r.changed+rows
	return nil
}
