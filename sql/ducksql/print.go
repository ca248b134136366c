package ducksql

import (
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// MaxText bounds the bytes of a printed query. Views and aliases are repeated wherever they are used.
const MaxText = 16 << 20

// Invalid is the code of an error in a query that has no meaning. Other errors have the codes of package expr.
const Invalid syntax.Code = "invalid"

// Options say what the names of a query mean.
type Options struct {
	Dialect  dialect.Dialect
	Settings dialect.Settings
	// Functions are those that users have declared, as in dialect.Scope.
	Functions expr.Functions
	// Table finds a *syntax.TableName that is no common table expression, a *syntax.TableFile, or a *syntax.TableFunc
	// that the printer does not know. Print returns its error as it is.
	Table func(syntax.Table) (*Table, error)
	// Variable returns the constant that a name means if no column has it, and Routine the SQL function that a name
	// means. Both return nil for other names, and may be nil.
	Variable func(syntax.Name) syntax.Expr
	Routine  func(syntax.Name) (*Routine, error)
	Rows     []Row
	PadChars bool // columns of the type CHAR(n) are read and compared as in Spark

	// Readable turns the result's variants into JSON and its intervals into text.
	Readable bool
	Replay   Replay
	// Session has the results of functions such as current_database, by their names.
	Session map[string]string
}

// A Table is either a View or rows that DuckDB can read.
type Table struct {
	View  *syntax.Query
	Names []syntax.Ident // of the view's columns, if it renames them

	From    string         // an item of FROM, without an alias
	Columns []column.Field // that it has
	// Projections compute the table's columns from those of From, one after the other.
	Projections []plan.Project

	// A table with a Key and a Time can be the right side of a temporal join.
	Key  []string
	Time string
	// Versions is like From, and has each version of each row, with SequenceColumn and DeletedColumn.
	Versions string
}

// The further columns of Table.Versions.
const (
	SequenceColumn = "weir: sequence" // BIGINT, which grows with each change of a row
	DeletedColumn  = "weir: deleted"  // BOOLEAN
)

// A Query is a query for DuckDB.
type Query struct {
	Text      string
	Columns   []column.Field
	Callbacks []*Callback // that Text calls, by their position

	Volatile string // a function of the query whose result differs from run to run, if there is one
	Ranking  Ranking
	// Aggregated says for each column whether it is computed from several rows.
	Aggregated []bool
}

// Print returns a query as DuckDB's SQL. A mistake in the query is a *syntax.Error without line and column.
func Print(q *syntax.Query, o Options) (*Query, error) { return new(Statement).Print(q, o) }

func (p *printer) result(q *syntax.Query) *Query {
	s := p.query(q, p.rows())
	out := &Query{Ranking: p.ranking(s)}
	names := make([]string, len(s.columns))
	for i, c := range s.columns {
		if p.Readable && (c.typ.IsVariant() || c.typ.IsInterval()) {
			s.columns[i].value = p.readable(c.value)
		} else if p.Readable {
			s.columns[i].value = p.cast(q, c.value, intervalsAsText(c.typ))
		}
		names[i], out.Aggregated = c.name, append(out.Aggregated, c.has(readsRows|readsRank))
		out.Columns = append(out.Columns, column.Col(c.name, s.columns[i].typ))
	}
	out.Text, out.Callbacks, out.Volatile = s.text(names), p.callbacks, p.volatile
	return out
}

// A printer prints one statement. Its methods stop at the first mistake by a panic, which Statement.run recovers.
type printer struct {
	Options
	ctes    []*cte // innermost last
	aliases int
	depth   int // of views within views
	printed int // bytes of all values and tables so far

	callbacks []*Callback
	known     map[string]int // the positions of the callbacks, by what they compute

	volatile string
	rankings int
	versions *versioning // while the right side of a temporal join is printed
}

type stopped struct{ err error }

func (p *printer) stop(code syntax.Code, at syntax.Node, format string, args []any) {
	panic(stopped{&syntax.Error{Code: code, Pos: at.Pos().From, Message: fmt.Sprintf(format, args...)}})
}

// invalid stops at SQL that has no meaning.
func (p *printer) invalid(at syntax.Node, format string, args ...any) {
	p.stop(Invalid, at, format, args)
}

// unsupported stops at valid SQL that cannot be printed.
func (p *printer) unsupported(at syntax.Node, format string, args ...any) {
	p.stop(expr.Unsupported, at, format, args)
}

// must stops at an error of the binder.
func (p *printer) must(at syntax.Node, err error) {
	if located, ok := errors.AsType[*syntax.Error](err); ok && located.Pos > 0 {
		panic(stopped{located})
	} else if ok {
		p.stop(located.Code, at, "%s", []any{located.Message})
	} else if err != nil {
		p.invalid(at, "%s", strings.TrimPrefix(err.Error(), "deltalake: "))
	}
}

func (p *printer) bound() dialect.Scope {
	return dialect.Scope{Dialect: p.Dialect, Settings: p.Settings, Functions: p.Functions}
}

func (p *printer) isSparkBatch() bool { return p.Dialect == dialect.Spark }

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
	// ClosedAt, if it is not nil, leaves out the windows that end after this time, in microseconds.
	ClosedAt *int64
	Ties     Ties
}
