package write

import (
	"context"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// A language gives the queries and values of a statement that writes the meaning of a dialect. Everything after that,
// up to the commit, is the same for all dialects.
type language interface {
	// query prepares a query of the statement. with, which may be nil, stands before the statement.
	query(ctx context.Context, f *stmt.Fragment, with *syntax.With, q *syntax.Query) (*duck.Selection, error)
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

func (w *Writer) language(f *stmt.Fragment) language {
	if f.Spark {
		return sparkLanguage{w}
	}
	return duckLanguage{w}
}

type duckLanguage struct{ w *Writer }

func (l duckLanguage) query(
	ctx context.Context, f *stmt.Fragment, with *syntax.With, q *syntax.Query,
) (*duck.Selection, error) {
	text := f.Part(q.Span)
	if q.Span == (syntax.Span{}) { // the query is not in the text
		text = f.With(sqltext.Print(q))
	}
	if with != nil && q.With == nil {
		text = f.With(with.Of(f.Src) + " " + text.Src)
	} else if with != nil {
		text = f.With(with.Of(f.Src) + " SELECT * FROM (" + text.Src + ")")
	}
	prepared, err := l.w.session.Prepare(ctx, text)
	if err != nil {
		return nil, err
	}
	names, err := l.w.db.ColumnNames(ctx, prepared)
	if err != nil {
		return nil, duck.WithoutLine(err)
	}
	rows := &duck.Selection{Query: prepared}
	for _, name := range names {
		rows.Columns = append(rows.Columns, deltalake.Field{Name: name})
	}
	return rows, nil
}

func (duckLanguage) store(value string, _, to deltalake.Field, _ ducksql.Matching) (string, error) {
	return storedAs(value, to.Type), nil
}

// storedAs casts a value to the type of its column. A decimal(38,18), which is the SQL server's numeric, takes the
// decimal digits of a floating-point number. DuckDB's cast would turn 1234567.89 into 1234567.889999999868600320.
func storedAs(value string, to *deltalake.Type) string {
	if to.Kind != deltalake.KindDecimal || to.Precision != 38 || to.Scale != 18 {
		return sqltext.Cast(value, to)
	}
	return "invoke(lambda v: CASE WHEN typeof(v) IN ('FLOAT', 'DOUBLE') THEN " + sqltext.Cast("v::VARCHAR", to) +
		" ELSE " + sqltext.Cast("v", to) + " END, " + value + ")"
}

func (duckLanguage) binder(d *dml, sees ...*relation) binder {
	return &scope{d, d.f.Src, func() string { return d.from(sees...) }}
}
