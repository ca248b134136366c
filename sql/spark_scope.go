package sql

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/stmt"
	"github.com/weirstream/weir/sql/resolve"
)

// A sparkScope resolves the tables, stored views and functions that a text in Spark's or Flink's dialect names.
type sparkScope struct {
	s      *Session
	views  map[string]*ducksql.Query // the stored ones that are printed, by their names for DuckDB
	warned []string                  // during this statement
}

// begin forgets the texts of the last statement.
func (p *sparkScope) begin() {
	p.s.printer.Begin()
	p.views, p.warned = map[string]*ducksql.Query{}, nil
}

// warn gives each warning once for a statement, whose expressions may be bound several times.
func (p *sparkScope) warn(message string) {
	if warn := p.s.opts.External.Warn; warn != nil && !slices.Contains(p.warned, message) {
		p.warned = append(p.warned, message)
		warn(message)
	}
}

// options are those for a text in Spark's dialect that sees only the lake.
func (p *sparkScope) options(ctx context.Context, f *stmt.Fragment) ducksql.Options {
	database, user := cmp.Or(f.Within, "default"), p.s.identity.name(ctx)
	return ducksql.Options{
		Scope: dialect.Scope{Dialect: dialect.Spark, Settings: f.Settings, Warn: p.warn}, PadChars: true,
		Session: map[string]string{"current_database": database, "current_schema": database, "current_user": user, "session_user": user},
		Groups:  func() []string { return p.s.barrier.user(ctx).Groups },
		Table:   func(x syntax.Table) (*ducksql.Table, error) { return p.s.printable(ctx, f, x) },
		Routine: func(name syntax.Name) (*resolve.Routine, error) { return p.s.routines.signature(ctx, f, name) },
	}
}

// defining is options for a text that is about to be stored. It refuses a name that means a temporary view now, and
// would mean a table later.
func (p *sparkScope) defining(ctx context.Context, f *stmt.Fragment) ducksql.Options {
	o := p.options(ctx, f)
	o.Table = func(x syntax.Table) (*ducksql.Table, error) {
		if name, ok := x.(*syntax.TableName); ok && p.s.translator.temporary(name.Name) != nil {
			return nil, f.ErrorAt(name.Span,
				"%s is a temporary view, which other sessions lack: store it too, or write it with WITH", name.Name)
		}
		return p.s.printable(ctx, f, x)
	}
	return o
}

// view prints a stored view that has Spark's meaning. It returns nil for one that has DuckDB's, and for one of Spark's
// own that only DuckDB can read.
func (p *sparkScope) view(ctx context.Context, t stmt.Ref, v *catalog.View) (*ducksql.Query, error) {
	printed, known := p.views[t.View()]
	switch {
	case known, v.Dialect == "" && v.SQL != "":
		return printed, nil
	case v.Dialect != "" && v.Dialect != catalog.SparkDialect(v.Settings):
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
	p.views[t.View()] = printed
	return printed, nil
}

// printView gives a view the columns that it was created with, as Spark does, whatever its tables have now.
func (p *sparkScope) printView(ctx context.Context, t stmt.Ref, v *catalog.View) (*ducksql.Query, error) {
	f := stmt.New(v.Spark, v.Within).In(syntax.Spark)
	q, err := syntax.ParseQuery(f.Src, syntax.Spark)
	if err != nil {
		return nil, err
	}
	if f.Settings, err = dialect.SettingsOf(v.Settings); err != nil {
		return nil, err
	}
	printed, err := p.s.printer.Query(q, p.options(ctx, f))
	if err != nil || v.Schema == nil {
		return printed, f.LocatedOnce(err)
	}
	fields, err := (&lake.ViewError{Name: t.String(), View: v}).Fields()
	if err != nil {
		return nil, err
	}
	if v.Dialect == "" && len(fields) == len(printed.Columns) { // Spark keeps a list of column names apart from the query
		for i := range fields {
			fields[i].Type = printed.Columns[i].Type
		}
		return p.s.printer.Project(f.Settings, printed, fields, func(i int) int { return i })
	}
	from := func(i int) int { return column.FieldIndex(printed.Columns, fields[i].Name) }
	for i := range fields {
		if from(i) < 0 {
			return nil, fmt.Errorf("its query no longer has the column %s: CREATE OR REPLACE VIEW gives it the new columns", fields[i].Name)
		}
	}
	return p.s.printer.Project(f.Settings, printed, fields, from)
}
