package sql

import (
	"context"
	"errors"
	"slices"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// Command returns the verb of a statement, which for one that writes may follow WITH. That of a query is SELECT.
func Command(text string, d syntax.Dialect) string {
	verb := syntax.Verb(text)
	if verb == "WITH" || verb == "FROM" {
		switch statement, _ := syntax.Parse(text, d); statement.(type) {
		case nil, *syntax.Query, *syntax.Raw:
		case *syntax.Update:
			return "UPDATE"
		case *syntax.Delete:
			return "DELETE"
		case *syntax.Merge:
			return "MERGE"
		default:
			return "INSERT"
		}
	}
	if slices.Contains(stmt.QueryVerbs, verb) {
		return "SELECT"
	}
	return verb
}

// HasResult reports whether the statements of a Command answer with rows. None of them changes the lake.
func HasResult(command string) bool {
	return slices.Contains([]string{"SELECT", "SHOW", "DESCRIBE", "DESC", "EXPLAIN", "PRAGMA", "CALL"}, command)
}

// Describe returns the columns that RunWith would answer one statement with, and none if it has no result. It takes
// the same path as RunWith, but computes no rows of a query.
func (s *Session) Describe(ctx context.Context, text string, args map[string]any) ([]Column, error) {
	all, command := syntax.Split(text, s.grammar()), Command(text, s.grammar())
	switch {
	case len(all) != 1 || !HasResult(command):
		return nil, nil
	case command == "EXPLAIN": // ANALYZE would run the query
		return result.TextColumns("explain_key", "explain_value"), nil
	}
	if err := s.lookAgain(ctx); err != nil {
		return nil, err
	}
	s.args = args
	defer s.barrier.describe(text)()
	p := &probe{}
	err := s.statement(ctx, text, all[0], p)
	return p.Cols, err
}

// lookAgain forgets what the last statement saw, for work that is not part of the query history.
func (s *Session) lookAgain(ctx context.Context) error {
	if err := s.start(ctx); err != nil {
		return err
	}
	s.read, s.scans = 0, nil
	s.lake.Begin()
	s.declared.begin()
	return errors.Join(s.renewed(ctx), s.db.DropTemporaries(ctx))
}

// An Incremental is an Output that gets the rows of a query while it still runs, so an error can follow some rows. It
// must run no statement of the session meanwhile. For other Outputs, the whole result is first computed in memory.
type Incremental interface {
	Output
	// Incremental marks the type, and is never called.
	Incremental()
}

// A taker is an Output that handles a query itself, instead of getting all its rows. take returns their number.
type taker interface {
	take(ctx context.Context, s *Session, q duck.Query, cols []Column) (int64, error)
}

// A probe takes only the columns of a result.
type probe struct{ result.Shape }

func (p *probe) take(_ context.Context, _ *Session, _ duck.Query, cols []Column) (int64, error) {
	return 0, p.Columns(cols)
}

// unwrap returns the Output that the caller of a statement gave, and the statement's entry in the history.
func unwrap(out Output) (inner Output, history *Statement) {
	inner, history = out, &Statement{}
	if staged, ok := inner.(*stagedOutput); ok {
		inner = staged.Output
	}
	if c, ok := inner.(*counted); ok {
		inner, history = c.Output, c.of
	}
	return inner, history
}

// answer gives the result of a query to out.
func (s *Session) answer(ctx context.Context, q duck.Query, out Output) error {
	inner, history := unwrap(out)
	isQuery := slices.Contains(stmt.QueryVerbs, syntax.Verb(q.Text))
	if _, ok := inner.(Incremental); ok && isQuery {
		return s.db.StreamIncrementally(ctx, q, out)
	}
	t, ok := inner.(taker)
	if !ok || !isQuery {
		return s.db.Stream(ctx, q, out)
	}
	cols, err := s.db.ResultColumns(ctx, q)
	if err != nil {
		return duck.WithoutLine(err)
	}
	history.Rows, err = t.take(ctx, s, q, cols)
	return err
}
