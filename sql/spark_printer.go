package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/dialect"
	"github.com/weirstream/weir/sql/ducksql"
)

// A sparkPrinter prints all that one statement has in Spark's or Flink's dialect, and gives DuckDB the callbacks. A
// statement in DuckDB's dialect needs it too, for stored views, functions and column defaults.
type sparkPrinter struct {
	s     *Session
	texts ducksql.Statement
	views map[string]*ducksql.Query // the stored ones, by their names for DuckDB
}

// begin forgets the texts of the last statement.
func (p *sparkPrinter) begin() { *p = sparkPrinter{s: p.s, views: map[string]*ducksql.Query{}} }

// options are those for a text in Spark's dialect that sees only the lake.
func (p *sparkPrinter) options(ctx context.Context, f *fragment) ducksql.Options {
	database, user := cmp.Or(f.within, "default"), cmp.Or(p.s.opts.Who, whoami())
	if at := strings.LastIndexByte(user, '@'); at >= 0 { // before the host
		user = user[:at]
	}
	return ducksql.Options{
		Dialect: dialect.Spark, PadChars: true,
		Session: map[string]string{"current_database": database, "current_schema": database, "current_user": user, "session_user": user},
		Table:   func(x syntax.Table) (*ducksql.Table, error) { return p.s.printable(ctx, f, x) },
		Routine: func(name syntax.Name) (*ducksql.Routine, error) { return p.s.routines.signature(ctx, f, name) },
	}
}

// defining is options for a text that is about to be stored. It refuses a name that means a temporary view now, and
// would mean a table later.
func (p *sparkPrinter) defining(ctx context.Context, f *fragment) ducksql.Options {
	o := p.options(ctx, f)
	o.Table = func(x syntax.Table) (*ducksql.Table, error) {
		if name, ok := x.(*syntax.TableName); ok && p.s.translator.temporary(name.Name) != nil {
			return nil, f.errorAt(name.Span, "%s is a temporary view, which other sessions lack: store it too, or write it with WITH", name.Name)
		}
		return p.s.printable(ctx, f, x)
	}
	return o
}

// registered ends the printing of a text.
func (p *sparkPrinter) registered(err error) error {
	if err != nil {
		return err
	}
	return p.s.callbacks.Use(&ducksql.Query{Callbacks: p.texts.Callbacks()})
}

func (p *sparkPrinter) query(q *syntax.Query, o ducksql.Options) (*ducksql.Query, error) {
	if err := p.s.inUTC(); err != nil {
		return nil, err
	}
	printed, err := p.texts.Print(q, o)
	return printed, p.registered(err)
}

func (p *sparkPrinter) assign(a ducksql.Assignment, o ducksql.Options) (string, error) {
	text, err := p.texts.Assign(a, o)
	return text, p.registered(err)
}

// store is language.store in Spark's dialect.
func (p *sparkPrinter) store(value string, from, to deltalake.Field, m ducksql.Matching) (string, error) {
	row := ducksql.Row{Columns: []deltalake.Field{deltalake.Col(to.Name, from.Type)}, SQL: func(string) string { return value }}
	a := ducksql.Assignment{Value: &syntax.Column{Name: syntax.NewName(to.Name)}, Column: to, Matching: m}
	text, err := p.assign(a, ducksql.Options{Rows: []ducksql.Row{row}})
	if err != nil {
		return "", fmt.Errorf("column %s: %s", to.Name, withoutPosition(err))
	}
	return text, nil
}

// withoutPosition returns the message of an error in a text that the user has not written in this statement.
func withoutPosition(err error) string {
	if mistake, ok := errors.AsType[*syntax.Error](err); ok {
		return mistake.Message
	}
	return err.Error()
}

// project returns a query with the given columns. The i-th of them has the values of column from[i] of q.
func (p *sparkPrinter) project(q *ducksql.Query, columns []deltalake.Field, from func(i int) int) (*ducksql.Query, error) {
	items := make([]string, len(columns))
	for i, to := range columns {
		value, err := p.store("q."+positionName(from(i)), q.Columns[from(i)], to, ducksql.ByPosition)
		if err != nil {
			return nil, err
		}
		items[i] = value + " AS " + ident(to.Name)
	}
	return &ducksql.Query{Text: selectByPosition(items, q.Text, len(q.Columns)), Columns: columns}, nil
}

func positionName(i int) string { return fmt.Sprintf(`"weir: %d"`, i+1) }

// selectByPosition selects from a query of n columns, which the items call q.positionName.
func selectByPosition(items []string, query string, n int) string {
	names := make([]string, n)
	for i := range names {
		names[i] = positionName(i)
	}
	return fmt.Sprintf("SELECT %s FROM (%s\n) AS q(%s)", strings.Join(items, ", "), query, strings.Join(names, ", "))
}

// view prints a stored view that has Spark's meaning. It returns nil for one that has DuckDB's, and for one of Spark's
// own that only DuckDB can read.
func (p *sparkPrinter) view(ctx context.Context, t ref, v *catalog.View) (*ducksql.Query, error) {
	printed, known := p.views[t.view()]
	switch {
	case known, v.Dialect == "" && v.SQL != "":
		return printed, nil
	case v.Dialect != "" && v.Dialect != "spark":
		return nil, fmt.Errorf("view %s has the dialect %s: read it with a newer Weir", t, v.Dialect)
	}
	leave, err := p.s.entering("view", t)
	if err != nil {
		return nil, err
	}
	defer leave()
	printed, err = p.printView(ctx, t, v)
	if err != nil && (v.Dialect != "" || p.s.translator != nil) {
		return nil, fmt.Errorf("view %s: %w", t, err)
	}
	p.views[t.view()] = printed
	return printed, nil
}

// printView gives a view the columns that it was created with, as Spark does, whatever its tables have now.
func (p *sparkPrinter) printView(ctx context.Context, t ref, v *catalog.View) (*ducksql.Query, error) {
	f := newFragment(v.Spark, v.Within).in(syntax.Spark)
	q, err := syntax.ParseQuery(f.src, syntax.Spark)
	if err != nil {
		return nil, err
	}
	printed, err := p.query(q, p.options(ctx, f))
	if err != nil || v.Schema == nil {
		return printed, f.locatedOnce(err)
	}
	fields, err := (&viewError{t.String(), v}).fields()
	if err != nil {
		return nil, err
	}
	if v.Dialect == "" && len(fields) == len(printed.Columns) { // Spark keeps a list of column names apart from the query
		for i := range fields {
			fields[i].Type = printed.Columns[i].Type
		}
		return p.project(printed, fields, func(i int) int { return i })
	}
	from := func(i int) int { return column.FieldIndex(printed.Columns, fields[i].Name) }
	for i := range fields {
		if from(i) < 0 {
			return nil, fmt.Errorf("its query no longer has the column %s: CREATE OR REPLACE VIEW gives it the new columns", fields[i].Name)
		}
	}
	return p.project(printed, fields, from)
}
