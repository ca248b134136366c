package sql

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
)

// A language gives the queries and values of a statement that writes the meaning of a dialect. Everything after that,
// up to the commit, is the same for all dialects.
type language interface {
	// query prepares a query of the statement. with, which may be nil, stands before the statement.
	query(ctx context.Context, f *fragment, with *syntax.With, q *syntax.Query) (*selection, error)
	// store returns DuckDB's SQL that converts a value to the type of a column. from is a column of a selection.
	store(value string, from, to deltalake.Field, m ducksql.Matching) (string, error)
	// binder returns what reads the expressions of an UPDATE, DELETE or MERGE that see some of its tables.
	binder(d *dml, sees ...*relation) binder
}

// A binder turns the expressions of a statement into DuckDB's.
type binder interface {
	// bind returns a condition. nil stays nil.
	bind(ctx context.Context, condition syntax.Expr) (syntax.Expr, error)
	// values returns those of assignments, of which there is at least one.
	values(ctx context.Context, all []ducksql.Assignment) ([]syntax.Expr, error)
}

// A selection is a prepared query with its columns. In DuckDB's dialect those have no types.
type selection struct {
	query
	columns []deltalake.Field
}

func (s *Session) language(f *fragment) language {
	if f.spark {
		return s.translator
	}
	return duckLanguage{s}
}

type duckLanguage struct{ s *Session }

func (l duckLanguage) query(ctx context.Context, f *fragment, with *syntax.With, q *syntax.Query) (*selection, error) {
	text := f.part(q.Span)
	if q.Span == (syntax.Span{}) { // the query is not in the text
		text = f.with(duckSQL(q))
	}
	if with != nil && q.With == nil {
		text = f.with(with.Of(f.src) + " " + text.src)
	} else if with != nil {
		text = f.with(with.Of(f.src) + " SELECT * FROM (" + text.src + ")")
	}
	prepared, err := l.s.prepare(ctx, text)
	if err != nil {
		return nil, err
	}
	names, err := l.s.columns(ctx, prepared)
	if err != nil {
		return nil, withoutLine(err)
	}
	rows := &selection{query: prepared}
	for _, name := range names {
		rows.columns = append(rows.columns, deltalake.Field{Name: name})
	}
	return rows, nil
}

func (duckLanguage) store(value string, _, to deltalake.Field, _ ducksql.Matching) (string, error) {
	return castSQL(value, to.Type), nil
}

func (duckLanguage) binder(d *dml, sees ...*relation) binder {
	return &scope{d, d.f.src, func() string { return d.from(sees...) }}
}

// typed returns the columns of a selection with the types that a table would give them.
func (s *Session) typed(ctx context.Context, rows *selection) ([]deltalake.Field, error) {
	if rows.columns[0].Type != nil {
		return rows.columns, nil
	}
	return s.fieldsOf(ctx, rows.query)
}

// fieldsOf returns the columns that a table would have for a query of DuckDB's.
func (s *Session) fieldsOf(ctx context.Context, q query) ([]deltalake.Field, error) {
	empty, err := s.written(ctx, query{"SELECT * FROM (" + q.text + "\n) LIMIT 0", q.args})
	if err != nil {
		return nil, err
	}
	empty.drop()
	return empty.schema.Fields, nil
}

// storable refuses the columns whose types exist only in queries.
func storable(fields []deltalake.Field) error {
	var onlyInQueries func(t *deltalake.Type) bool
	onlyInQueries = func(t *deltalake.Type) bool {
		return t != nil && (t.IsVoid() || t.IsInterval() || onlyInQueries(t.Key) || onlyInQueries(t.Elem) || storable(t.Fields) != nil)
	}
	for _, f := range fields {
		if onlyInQueries(f.Type) {
			return fmt.Errorf("column %s has the type %s, which cannot be stored: cast it to another", f.Name, f.Type)
		}
	}
	return nil
}

func fieldNames(fields []deltalake.Field) (names []string) {
	for _, f := range fields {
		names = append(names, f.Name)
	}
	return names
}

// selectAll returns SELECT * FROM table.
func selectAll(table syntax.Table) *syntax.Query {
	return &syntax.Query{Body: &syntax.Select{Items: []*syntax.SelectItem{{X: &syntax.Star{}}}, From: []syntax.Table{table}}}
}
