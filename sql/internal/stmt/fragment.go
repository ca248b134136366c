package stmt

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/prune"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// A Fragment is the text of a statement, or of a query or expression within one, with what gives its names a meaning.
// Spans of its tokens, and of the tree that Parse returns, count from the start of Src.
type Fragment struct {
	Src   string
	Toks  []syntax.Token // the last is the end
	Spark bool           // it is in Spark's dialect, not in DuckDB's

	Script string // the text that Src is a part of, for the lines and columns of errors
	Offset int    // of Src in Script
	Verb   string // of the statement, such as INSERT; set by Parse

	Within   string            // the database of tables that name none; "" for default
	Settings dialect.Settings  // of the session, or those that a stored text was written with
	Args     map[string]any    // values of parameters
	Literals map[string]string // parameters that are written out
	NoTables bool              // it is known to name none, so DuckDB need not parse it to find them
	Filter   *prune.Where      // what the rows of a view's query must pass, or nil
}

// New returns a text that is read on its own: without parameters, and in the given database.
func New(text, within string) *Fragment {
	return &Fragment{Src: text, Toks: sqltext.Lex(text), Script: text, Within: within}
}

// QueryVerbs begin the statements that DuckDB also takes as a subquery.
var QueryVerbs = []string{"SELECT", "WITH", "FROM", "VALUES", "TABLE", "PIVOT", "UNPIVOT", "SUMMARIZE"}

// Part returns a span of the fragment, such as that of a node.
func (f *Fragment) Part(span syntax.Span) *Fragment {
	part := *f
	part.Src, part.Offset = span.Of(f.Src), f.Offset+span.From
	part.Toks = syntax.Lex(part.Src, f.Grammar())
	return &part
}

// In returns the fragment as a text of Spark's dialect if that is d, and else as one of DuckDB's.
func (f *Fragment) In(d syntax.Dialect) *Fragment {
	other := *f
	other.Spark = d == syntax.Spark
	return other.Part(syntax.Span{To: len(f.Src)})
}

// Grammar returns the dialect of the text.
func (f *Fragment) Grammar() syntax.Dialect {
	if f.Spark {
		return syntax.Spark
	}
	return syntax.DuckDB
}

// With returns a text in DuckDB's dialect, with the fragment's database and parameters.
func (f *Fragment) With(text string) *Fragment {
	other := New(text, f.Within)
	other.Args, other.Settings = f.Args, f.Settings
	return other
}

// Token returns the i-th token, or the end if there is none.
func (f *Fragment) Token(i int) syntax.Token {
	if i < 0 || i >= len(f.Toks) {
		i = len(f.Toks) - 1
	}
	return f.Toks[i]
}

// Parse reads the fragment as a statement.
func (f *Fragment) Parse() (syntax.Statement, error) { return f.ParseAs(f.Grammar()) }

// ParseAs is Parse in a given dialect.
func (f *Fragment) ParseAs(d syntax.Dialect) (syntax.Statement, error) {
	n, err := syntax.Parse(f.Src, d)
	if e, ok := errors.AsType[*syntax.Error](err); ok && e.Code == syntax.Refused {
		if cure, ok := cures[e.Name]; ok {
			e.Message = cure
		}
	}
	if err != nil {
		return nil, f.Located(err)
	}
	switch n.(type) { // these may start with WITH
	case *syntax.Insert, *syntax.InsertDirectory:
		f.Verb = "INSERT"
	case *syntax.Update:
		f.Verb = "UPDATE"
	case *syntax.Delete:
		f.Verb = "DELETE"
	case *syntax.Merge:
		f.Verb = "MERGE"
	default:
		f.Verb = strings.ToUpper(f.Toks[0].Text)
	}
	return n, nil
}

// Located gives a *syntax.Error about the fragment its line and column in the script. Other errors stay as they are.
func (f *Fragment) Located(err error) error {
	e, ok := errors.AsType[*syntax.Error](err)
	if !ok {
		return err
	}
	moved := *e
	moved.Pos += f.Offset
	return moved.In(f.Script)
}

// ErrorAt returns an error with the line and column of a span.
func (f *Fragment) ErrorAt(span syntax.Span, format string, args ...any) error {
	return f.Located(&syntax.Error{Code: syntax.Unexpected, Pos: span.From, Message: fmt.Sprintf(format, args...)})
}

// Expected refuses a node that is not what its place needs.
func (f *Fragment) Expected(what string, found syntax.Node) error {
	return f.ErrorAt(found.Pos(), "expected %s, found %.40q", what, found.Pos().Of(f.Src))
}

// Table returns the path of a table in the lake. A name without a database is one of the database in use.
func (f *Fragment) Table(name syntax.Name) []string {
	if len(name) == 1 && f.Within != "" {
		return []string{f.Within, name[0].Name}
	}
	return InLake(name.Parts())
}

// Constant returns the text of a literal of one of some kinds, or the value of a parameter.
func (f *Fragment) Constant(x syntax.Expr, what string, kinds ...syntax.LiteralKind) (string, error) {
	switch x := x.(type) {
	case *syntax.Literal:
		if slices.Contains(kinds, x.Kind) {
			return x.Value, nil
		}
	case *syntax.Param:
		v, ok := f.Args[x.Name]
		if !ok {
			return "", NoValue(x.Name)
		}
		if v != nil {
			return fmt.Sprint(v), nil
		}
	}
	return "", f.Expected(what, x)
}

// NoValue returns the error for a parameter without a value.
func NoValue(name string) error {
	return fmt.Errorf("parameter :%s has no value: give it one, as in --param %s=VALUE", name, name)
}

// Value returns the text of a token, or the value of the parameter that it is.
func (f *Fragment) Value(t syntax.Token) string {
	if v := f.Args[t.Text]; v != nil && t.Kind == syntax.ParamToken {
		return fmt.Sprint(v)
	}
	return t.Text
}

// cures say what to write instead of the forms that the parser refuses, by the keywords that it reports.
var cures = map[string]string{
	"SHOW TABLE EXTENDED": "DESCRIBE EXTENDED tells of one table, SHOW TABLES lists them",
	"CACHE TABLE":         "nothing is kept in memory between statements: CREATE TEMP TABLE … AS SELECT keeps rows for those of one call",
	"UNCACHE TABLE":       "nothing is kept in memory between statements: leave it out",
	"COMMENT ON":          "only tables and columns have comments: write COMMENT ON TABLE or COMMENT ON COLUMN",
	"USE CATALOG":         "a session has one catalog, its lake, which is also called spark_catalog: --lake chooses another",
	"USING INVENTORY":     "VACUUM takes no inventory: VACUUM … LITE avoids listing the table's files",
	"REPLACE USING":       "REPLACE USING is not supported: use MERGE, REPLACE WHERE or a dynamic partition overwrite",
	"REPLACE ON":          "REPLACE ON is not supported: use MERGE or REPLACE WHERE",
	"SHOW FUNCTIONS":      "SHOW USER FUNCTIONS lists the SQL functions, and in DuckDB's dialect SELECT * FROM duckdb_functions() the built-in ones",
	"PREPARE":             noPrepare,
	"EXECUTE":             noPrepare,
	"DEALLOCATE":          noPrepare,
	"INSTALL":             "weir sql has no INSTALL: weir table changes, exports and maintains tables",
	"LOAD":                "weir sql has no LOAD: weir table changes, exports and maintains tables",
	"ATTACH":              "weir sql has no ATTACH: weir table changes, exports and maintains tables",

	// CREATE DATABASE
	"LOCATION":         noLocation,
	"MANAGED LOCATION": noLocation,
	"COMMENT":          "a database has no comment here: leave it out; tables have one",

	// ALTER TABLE
	"SET LOCATION": "a table keeps its place: DROP TABLE takes the name away, CREATE TABLE … LOCATION gives it to another",
	"PARTITION":    "a Delta table has the partitions that its rows fall into: UPDATE changes them",
	"DROP FEATURE": "features of a table stay: CREATE TABLE … AS SELECT makes one without them",
	"ADD FEATURE":  "a feature comes with its property: SET TBLPROPERTIES ('delta.feature.NAME' = 'supported')",
	"PRIMARY KEY":  noKeys,
	"FOREIGN KEY":  noKeys,
	"UNIQUE":       noKeys,
}

const (
	noPrepare  = "PREPARE is for drivers, which do it by PostgreSQL's protocol: here a statement says :day, and --param day=2026-01-31 its value"
	noLocation = "a database is a folder of the lake: leave out LOCATION; CREATE TABLE takes one"
	noKeys     = "a Delta table has no keys: MERGE INTO keeps rows single, and CHECK looks at each row"
)

// LocatedOnce is Located for an error that may have its line already.
func (f *Fragment) LocatedOnce(err error) error {
	if mistake, ok := errors.AsType[*syntax.Error](err); ok && mistake.Line == 0 {
		return f.Located(err)
	}
	return err
}

// CheckNoHints refuses the name of a table that has a hint or a version.
func CheckNoHints(f *Fragment, x syntax.Table) error {
	if t := x.(*syntax.TableName); t.Hints != nil || t.AsOf != nil {
		return f.ErrorAt(t.Span, "a batch query reads %s as it is declared: remove the hint or the version", t.Name)
	}
	return nil
}
