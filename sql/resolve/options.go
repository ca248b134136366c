package resolve

import (
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
)

// The codes of errors, beside those of packages syntax, expr and dialect.
const (
	UnknownTable syntax.Code = "unknown_table"
	Ambiguous    syntax.Code = "ambiguous"
	Invalid      syntax.Code = "invalid" // the query has no meaning
)

// Options say what the names of a query mean. Each function may be nil, and returns nil for a name that it does not
// know. The resolver passes on their errors and panics unchanged.
type Options struct {
	Scope dialect.Scope
	// Table finds a *syntax.TableName that is no common table expression, a *syntax.TableFile, or a *syntax.TableFunc
	// that the resolver does not know. It is called for each mention. A name comes without FOR SYSTEM_TIME AS OF.
	Table func(syntax.Table) (*Table, error)
	// Routine finds an SQL function.
	Routine func(syntax.Name) (*Routine, error)
	// Variable returns the constant that a name means if no column has it, and Parameter the constant of :name.
	Variable  func(syntax.Name) syntax.Expr
	Parameter func(name string) syntax.Expr
	// Session has the results of functions such as current_database, by their names.
	Session map[string]string
	// Groups returns those of the user, for MembershipFunctions; nil: the query has no user.
	Groups func() []string
	// Rows have the columns that surround the text. Their ids count from 1, in this order.
	Rows []Row
	// PadChars compares columns of the type CHAR(n) as Spark does, and sets Column.Width.
	PadChars bool
	// SparkNames names a computed column without an alias as Spark does. Otherwise its name is its text.
	// An outer query can read it by Spark's name in either case.
	SparkNames bool
	// Note gets advice about a valid text that may not mean what its author wants.
	Note func(at syntax.Node, text string)

	// Partial, if it is not nil, makes the resolver follow only names, as lineage needs it. It then accepts unknown
	// functions and tables with unknown columns, and calls Partial for each part that is not parsed. Of the tree, only
	// the Items of the query are valid, and of columns only ID, Name, From, Scan, Open, a Def that is a *Member,
	// and the Syntax of one that is an *Expr.
	Partial func(unparsed *syntax.Raw, isQuery bool)
	// Unknown, with Partial, gets each name that neither a known nor an Open column can have.
	Unknown func(name *syntax.Column, mistake *syntax.Error)
	// Mention, with Partial, gets the columns that each name in an expression may stand for. x is nil for USING.
	Mention func(x *syntax.Column, columns ...*Column)
	// DuckDB, with Partial, applies DuckDB's rules for the names and the order of columns.
	DuckDB bool
}

// A Table is either a view or rows that the back end can read.
type Table struct {
	View     *syntax.Query
	Names    []syntax.Ident    // of the view's columns, if it renames them
	Settings *dialect.Settings // with which the view was created; nil for those of its reader

	Columns []column.Field // may be void, and may repeat a name; with Options.Partial, the name OpenName is Open
	Handle  any            // for the back end
	Text    string         // the query of a stored view that the back end reads as rows; only for the caller
}

// OpenName is the name of a column that is Open.
const OpenName = "*"

// A Row is a set of values that the caller provides around a text: the columns of a table that is changed, or the
// parameters of a function.
type Row struct {
	Name    []string // may qualify its columns
	Columns []column.Field
}

// A Routine is an SQL function.
type Routine struct {
	Parameters []column.Field
	Required   int            // the other parameters have defaults
	Result     []column.Field // one, unless Table is set; nil for those of the Body
	Table      bool

	// Body, if it is not nil, replaces each call. Otherwise the back end calls the function by its Handle.
	Body   *syntax.CreateSQLFunction
	Scope  *dialect.Scope // of Body; nil for that of the caller
	Handle any
}

// MembershipFunctions tell whether the user is in a group.
var MembershipFunctions = []string{"is_member", "is_account_group_member"}
