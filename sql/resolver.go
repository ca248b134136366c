package sql

import (
	"context"
	"errors"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/resolve"
)

// Resolver returns what names mean in the session's dialect, which must not be DuckDB's. It lets a caller that builds
// syntax trees learn their columns. The options check rights, and are valid until the session's next statement.
func (s *Session) Resolver(ctx context.Context) (resolve.Options, error) {
	t := s.translator
	if t == nil {
		return resolve.Options{}, errors.New("sql: only the dialects spark and flink have a resolver")
	}
	if err := s.lookAgain(ctx); err != nil {
		return resolve.Options{}, err
	}
	if err := s.semantics.change(ctx, s.semantics.current); err != nil {
		return resolve.Options{}, err
	}
	s.barrier.noRows = true // until the next statement renews the barrier
	f := s.fragment("", syntax.Span{}).In(t.grammar)
	o := t.options(ctx, f)
	o.Note, o.Scope.Warn = nil, func(string) {} // the statement will warn
	o.Table = func(x syntax.Table) (*ducksql.Table, error) { return t.tableOfTree(ctx, x) }
	return o.Names(), nil
}

// tableOfTree is table for a node without a text. It takes the steps of a statement, some of which read the text.
func (t *translator) tableOfTree(ctx context.Context, x syntax.Table) (*ducksql.Table, error) {
	text := syntax.Print(sqltext.SelectAll(x), t.grammar)
	whole := syntax.Span{To: len(text)}
	text, err := t.s.lake.WithoutCatalog(ctx, text, whole, t.grammar)
	if err != nil {
		return nil, err
	}
	f := t.s.fragment(text, whole).In(t.grammar)
	q, err := syntax.ParseQuery(text, t.grammar)
	if err != nil {
		return nil, err
	}
	constant, err := t.withConstants(ctx, f, q)
	if err != nil {
		return nil, err
	}
	all, ok := constant.(*syntax.Query).Body.(*syntax.Select)
	if !ok {
		return nil, f.Expected("a table", q)
	}
	table, err := t.table(ctx, f, all.From[0])
	return table, duck.CleanError(err)
}
