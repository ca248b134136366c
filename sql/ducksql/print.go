package ducksql

import (
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

// MaxText bounds the bytes of a printed query. Views and aliases are repeated wherever they are used.
const MaxText = 16 << 20

// Options say what the names of a query mean. The fields that resolve.Options has too mean the same.
type Options struct {
	Scope dialect.Scope
	Table func(syntax.Table) (*Table, error)
	// Routine finds an SQL function. The Handle of one without a body is the name under which DuckDB knows it.
	Routine    func(syntax.Name) (*resolve.Routine, error)
	Variable   func(syntax.Name) syntax.Expr
	Parameter  func(name string) syntax.Expr
	Session    map[string]string
	Groups     func() []string
	Rows       []Row
	PadChars   bool
	SparkNames bool
	Note       func(at syntax.Node, text string)

	// Readable turns the result's variants into JSON and its intervals into text.
	Readable bool
	Replay   Replay
}

// Names returns the options of the resolver.
func (o Options) Names() resolve.Options {
	names := resolve.Options{
		Scope: o.Scope, Routine: o.Routine, Variable: o.Variable, Parameter: o.Parameter, Session: o.Session,
		PadChars: o.PadChars, SparkNames: o.SparkNames, Note: o.Note, Groups: o.Groups,
	}
	for _, row := range o.Rows {
		names.Rows = append(names.Rows, resolve.Row{Name: row.Name, Columns: row.Columns})
	}
	if o.Table != nil {
		names.Table = func(x syntax.Table) (*resolve.Table, error) {
			t, err := o.Table(x)
			if t == nil || err != nil {
				return nil, err
			}
			columns, err := t.projected()
			return &resolve.Table{
				View: t.View, Names: t.Names, Settings: t.Settings, Columns: columns, Handle: t, Text: t.Text,
			}, err
		}
	}
	return names
}

// A Table is either a View or rows that DuckDB can read.
type Table struct {
	View     *syntax.Query
	Names    []syntax.Ident    // of the view's columns, if it renames them
	Settings *dialect.Settings // with which the view was created; nil for those of its reader

	From    string         // an item of FROM, without an alias
	Columns []column.Field // that it has
	Text    string         // as resolve.Table.Text
	// Projections compute the table's columns from those of From, one after the other.
	Projections []plan.Project

	// A table with a Key and a Time can be the right side of a temporal join.
	Key  []string
	Time string
	// Versions is like From, and has each version of each row, with SequenceColumn and DeletedColumn.
	Versions string
}

// projected returns the columns after the projections.
func (t *Table) projected() ([]column.Field, error) {
	fields := t.Columns
	for _, op := range t.Projections {
		in := &column.Schema{Fields: fields}
		fields = nil
		for _, c := range op.Columns {
			of, err := plan.TypeOf(c.Value, in)
			if err != nil {
				return nil, err
			}
			fields = append(fields, column.Col(c.Name, of))
		}
	}
	return fields, nil
}

// The further columns of Table.Versions.
const (
	SequenceColumn = "weir: sequence" // BIGINT, which grows with each change of a row
	DeletedColumn  = "weir: deleted"  // BOOLEAN
)

// A Query is a query for DuckDB.
type Query struct {
	Text      string
	Columns   []column.Field // of Text, as a table gets them: all are nullable
	Result    []column.Field // as Spark describes them, with its nullability and whatever Readable does
	Callbacks []*Callback    // that Text calls, by their position

	Volatile string // a function of the query whose result differs from run to run, if there is one
	Ranking  Ranking
	// Aggregated says for each column whether it is computed from several rows.
	Aggregated []bool
}

// Print returns a query as DuckDB's SQL. A mistake in the query is a *syntax.Error without line and column.
func Print(q *syntax.Query, o Options) (*Query, error) { return new(Statement).Print(q, o) }

func (p *printer) result(q *syntax.Query) *Query {
	tree := resolved(resolve.Query(q, p.Names()))
	s := p.rows().query(tree)
	out := &Query{Ranking: p.ranking(s)}
	names := make([]string, len(s.columns))
	for i, c := range s.columns {
		if p.Readable && (c.typ.IsVariant() || c.typ.IsInterval()) {
			s.columns[i] = p.readable(c)
		} else if p.Readable {
			s.columns[i] = p.cast(q, c, intervalsAsText(c.typ))
		}
		names[i], out.Aggregated = tree.Items[i].Name, append(out.Aggregated, c.has(readsRows|readsRank))
		out.Columns = append(out.Columns, column.Col(names[i], s.columns[i].typ))
		out.Result = append(out.Result, tree.Items[i].Field())
	}
	out.Text, out.Callbacks, out.Volatile = s.text(names), p.callbacks, p.volatile
	return out
}

// A printer prints one statement. Its methods stop at the first mistake by a panic, which Statement.run recovers.
type printer struct {
	Options
	ctes    map[*resolve.CTE]cte
	aliases int
	ids     resolve.ColumnID // the number of columns that the printer has added
	printed int              // bytes of all values and tables so far

	callbacks []*Callback
	known     map[string]int // the positions of the callbacks, by what they compute

	volatile string
	rankings int
	mayJoin  bool        // while a conjunct of several columns is printed
	versions *versioning // while the right side of a temporal join is printed
}

type stopped struct{ err error }

func (p *printer) stop(code syntax.Code, at syntax.Node, format string, args []any) {
	panic(stopped{&syntax.Error{Code: code, Pos: at.Pos().From, Message: fmt.Sprintf(format, args...)}})
}

// invalid stops at SQL that has no meaning.
func (p *printer) invalid(at syntax.Node, format string, args ...any) {
	p.stop(resolve.Invalid, at, format, args)
}

// unsupported stops at valid SQL that cannot be printed.
func (p *printer) unsupported(at syntax.Node, format string, args ...any) {
	p.stop(expr.Unsupported, at, format, args)
}

// must stops at an error of the binder.
func (p *printer) must(at syntax.Node, err error) {
	if err != nil {
		panic(stopped{resolve.Locate(at, err)})
	}
}

// resolved stops at an error of the resolver.
func resolved[T any](tree T, err error) T {
	if err != nil {
		panic(stopped{err})
	}
	return tree
}

// newID returns an id for a column that the tree does not have.
func (p *printer) newID() resolve.ColumnID {
	p.ids++
	return deletedID - p.ids
}

// alias returns a new name for an item of FROM.
func (p *printer) alias() string {
	p.aliases++
	return fmt.Sprintf(`"#%d"`, p.aliases)
}

// count stops a query whose text grows beyond MaxText. Nested parts are counted at each level, so their sum may be
// several times that.
func (p *printer) count(at syntax.Node, text string) {
	p.printed += len(text)
	if len(text) > MaxText || p.printed > 16*MaxText {
		p.stop(syntax.TooDeep, at, "the query grows beyond %d MiB when its views and aliases are written out: store a part of it in a table", []any{MaxText >> 20})
	}
}

// Replay makes a query give the rows that a streaming job may have made of the same input.
type Replay struct {
	// SkipBadRows leaves out a row for which an expression fails, as a job does that drops bad records.
	SkipBadRows bool
	// NullOnError keeps such a row, and makes the expression null.
	NullOnError bool
	// ClosedAt, if it is not nil, leaves out the windows that end after this time, in microseconds.
	ClosedAt *int64
	// Now, if it is not 0, is the time that now() and current_date read, in microseconds.
	Now  int64
	Ties Ties
	// TiesByValue makes min_by and max_by take the least or the greatest of the values whose keys tie.
	TiesByValue bool
}
