package sql

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// A fragment is the text of a statement, or of a query or expression within one, with what gives its names a meaning.
// Spans of its tokens, and of the tree that parse returns, count from the start of src.
type fragment struct {
	src   string
	toks  []syntax.Token // the last is the end
	spark bool           // it is in Spark's dialect, not in DuckDB's

	script string // the text that src is a part of, for the lines and columns of errors
	offset int    // of src in script
	verb   string // of the statement, such as INSERT; set by parse

	within   string            // the database of tables that name none; "" for default
	args     map[string]any    // values of parameters
	literals map[string]string // parameters that are written out
	noTables bool              // it is known to name none, so DuckDB need not parse it to find them
}

// newFragment returns a text that is read on its own: without parameters, and in the given database.
func newFragment(text, within string) *fragment {
	return &fragment{src: text, toks: lex(text), script: text, within: within}
}

// fragment returns a span of a script, with the session's database and parameters.
func (s *Session) fragment(script string, span syntax.Span) *fragment {
	return (&fragment{src: script, script: script, within: s.within, args: s.args}).part(span)
}

// part returns a span of the fragment, such as that of a node.
func (f *fragment) part(span syntax.Span) *fragment {
	part := *f
	part.src, part.offset = span.Of(f.src), f.offset+span.From
	part.toks = syntax.Lex(part.src, f.grammar())
	return &part
}

// in returns the fragment as a text of Spark's dialect if that is d, and else as one of DuckDB's.
func (f *fragment) in(d syntax.Dialect) *fragment {
	other := *f
	other.spark = d == syntax.Spark
	return other.part(syntax.Span{To: len(f.src)})
}

func (f *fragment) grammar() syntax.Dialect {
	if f.spark {
		return syntax.Spark
	}
	return syntax.DuckDB
}

// with returns a text in DuckDB's dialect, with the fragment's database and parameters.
func (f *fragment) with(text string) *fragment {
	other := newFragment(text, f.within)
	other.args = f.args
	return other
}

// token returns the i-th token, or the end if there is none.
func (f *fragment) token(i int) syntax.Token {
	if i < 0 || i >= len(f.toks) {
		i = len(f.toks) - 1
	}
	return f.toks[i]
}

// parse reads the fragment as a statement.
func (f *fragment) parse() (syntax.Statement, error) { return f.parseAs(f.grammar()) }

func (f *fragment) parseAs(d syntax.Dialect) (syntax.Statement, error) {
	n, err := syntax.Parse(f.src, d)
	if e, ok := errors.AsType[*syntax.Error](err); ok && e.Code == syntax.Refused {
		if cure, ok := cures[e.Name]; ok {
			e.Message = cure
		}
	}
	if err != nil {
		return nil, f.located(err)
	}
	switch n.(type) { // these may start with WITH
	case *syntax.Insert:
		f.verb = "INSERT"
	case *syntax.Update:
		f.verb = "UPDATE"
	case *syntax.Delete:
		f.verb = "DELETE"
	case *syntax.Merge:
		f.verb = "MERGE"
	default:
		f.verb = strings.ToUpper(f.toks[0].Text)
	}
	return n, nil
}

// located gives a *syntax.Error about the fragment its line and column in the script. Other errors stay as they are.
func (f *fragment) located(err error) error {
	e, ok := errors.AsType[*syntax.Error](err)
	if !ok {
		return err
	}
	moved := *e
	moved.Pos += f.offset
	return moved.In(f.script)
}

// errorAt returns an error with the line and column of a span.
func (f *fragment) errorAt(span syntax.Span, format string, args ...any) error {
	return f.located(&syntax.Error{Code: syntax.Unexpected, Pos: span.From, Message: fmt.Sprintf(format, args...)})
}

// expected refuses a node that is not what its place needs.
func (f *fragment) expected(what string, found syntax.Node) error {
	return f.errorAt(found.Pos(), "expected %s, found %.40q", what, found.Pos().Of(f.src))
}

// table returns the path of a table in the lake. A name without a database is one of the database in use.
func (f *fragment) table(name syntax.Name) []string {
	if len(name) == 1 && f.within != "" {
		return []string{f.within, name[0].Name}
	}
	return inLake(name.Parts())
}

// constant returns the text of a literal of one of some kinds, or the value of a parameter.
func (f *fragment) constant(x syntax.Expr, what string, kinds ...syntax.LiteralKind) (string, error) {
	switch x := x.(type) {
	case *syntax.Literal:
		if slices.Contains(kinds, x.Kind) {
			return x.Value, nil
		}
	case *syntax.Param:
		v, ok := f.args[x.Name]
		if !ok {
			return "", noValue(x.Name)
		}
		if v != nil {
			return fmt.Sprint(v), nil
		}
	}
	return "", f.expected(what, x)
}

func noValue(name string) error {
	return fmt.Errorf("parameter :%s has no value: give it one, as in --param %s=VALUE", name, name)
}

// value returns the text of a token, or the value of the parameter that it is.
func (f *fragment) value(t syntax.Token) string {
	if v := f.args[t.Text]; v != nil && t.Kind == syntax.ParamToken {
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
