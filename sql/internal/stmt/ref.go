package stmt

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/localpath"
	"github.com/weirstream/weir/sql/internal/prune"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// A Ref is a table as a statement names it, perhaps at a version or a time.
type Ref struct {
	Path    []string
	Version string // as in v12, or a time; "": the newest
	Twin    int    // how many tables the session knew before whose names differ in the case of letters alone

	From, To int             // where a text names it; 0, 0: nobody knows
	Top      bool            // it says default, or main
	Guessed  bool            // it may be the name of a column or a function
	Filter   *prune.Where    // what its rows must pass; nil: nobody knows
	Counting *prune.Counting // nil if the query does more than count its rows
	Usage    *prune.Usage    // nil: the query may read any column
	Within   *deltalake.Expr // what is understood of Filter; nil: all rows may be read
}

// The ref of an SQL function has the version RoutineVersion, and a path of a database and a name in lower case.
const (
	RoutineVersion   = "function"
	SessionsDatabase = "weir: session" // of the temporary functions
)

// FeedPrefix begins the version of a Ref to a change feed. The first version or time follows it, and perhaps a blank
// and the last one.
const FeedPrefix = "changes "

// View returns the name under which DuckDB knows the table.
func (r Ref) View() string {
	parts := r.Path
	if len(parts) == 1 {
		parts = []string{"main", parts[0]}
	}
	schema, table := strings.Join(parts[:len(parts)-1], "."), parts[len(parts)-1]
	if r.Version != "" {
		schema += "@" + r.Version
	}
	if r.Twin > 0 {
		schema += fmt.Sprintf(" (%d)", r.Twin+1)
	}
	return sqltext.Ident(schema) + "." + sqltext.Ident(table)
}

// AsOf returns the clause that names the ref's version or time in every time zone, or nil for the newest version.
func (r Ref) AsOf() *syntax.AsOf {
	if r.Version == "" {
		return nil
	}
	if number, ok := strings.CutPrefix(r.Version, "v"); ok {
		return &syntax.AsOf{Kind: "VERSION", Value: &syntax.Literal{Kind: syntax.Number, Value: number}}
	}
	micros, _ := strconv.ParseInt(r.Version[1:], 10, 64) // Fragment.Version has written it
	return &syntax.AsOf{Kind: "TIMESTAMP", Value: sqltext.InstantNode(time.UnixMicro(micros))}
}

// SplitVersion returns the ref that delta.`PATH@v12` or delta.`PATH@yyyyMMddHHmmssSSS` may stand for.
func (r Ref) SplitVersion() (_ Ref, ok bool) {
	if len(r.Path) != 2 || !strings.EqualFold(r.Path[0], "delta") || r.Version != "" {
		return r, false
	}
	at := strings.LastIndexByte(r.Path[1], '@')
	version, err := New("", "").Version(syntax.VersionSuffix(r.Path[1][at+1:], syntax.Span{}))
	if at <= 0 || version == "" || err != nil {
		return r, false
	}
	r.Path, r.Version = []string{r.Path[0], r.Path[1][:at]}, version
	return r, true
}

// PerStatement reports whether the ref is a function or a change feed, which DuckDB knows only for one statement.
func (r Ref) PerStatement() bool {
	return r.Version == RoutineVersion || r.IsFiles() || strings.HasPrefix(r.Version, FeedPrefix)
}

func (r Ref) String() string { return strings.Join(r.Path, ".") }

// InLake returns the path of a table below the lake, which is its own database default, or
// main.
func InLake(path []string) []string {
	if len(path) == 2 && (strings.EqualFold(path[0], catalog.Default) || strings.EqualFold(path[0], "main")) {
		return path[1:]
	}
	return path
}

// InCatalog returns the database and name of a table.
func InCatalog(path []string) (database, name string) {
	if len(path) == 1 {
		return catalog.Default, path[0]
	}
	return strings.Join(path[:len(path)-1], "."), path[len(path)-1]
}

// IsFeedFunction reports whether a table function reads a change feed.
func IsFeedFunction(name string) bool {
	return strings.EqualFold(name, "table_changes") || strings.EqualFold(name, "table_changes_by_path")
}

// Feed returns what a call of table_changes or table_changes_by_path reads.
func (f *Fragment) Feed(x *syntax.Call) (r Ref, err error) {
	if len(x.Args) < 2 || len(x.Args) > 3 {
		return r, f.ErrorAt(x.Span, "%s takes a table, the first version or time, and optionally the last", x.Name)
	}
	const table, bound = "a table in quotes", "a version, or a time such as '2026-01-31 12:00:00'"
	name, err := f.Constant(x.Args[0], table, syntax.String)
	if err != nil {
		return r, err
	}
	r.Path = []string{"delta", localpath.Absolute(name)}
	if sqltext.NameKey(x.Name) == "table_changes" {
		parsed, _ := syntax.ParseExpr(name, syntax.Spark)
		c, ok := parsed.(*syntax.Column)
		if !ok {
			return r, f.Expected(table, x.Args[0])
		}
		r.Path = f.Table(c.Name)
	}
	var bounds []string
	for _, arg := range x.Args[1:] {
		at, err := f.Version(&syntax.AsOf{Kind: "VERSION", Value: arg})
		if err != nil {
			at, err = f.Version(&syntax.AsOf{Kind: "TIMESTAMP", Value: arg})
		}
		if err != nil {
			return r, f.Expected(bound, arg)
		}
		bounds = append(bounds, at)
	}
	r.Version = FeedPrefix + strings.Join(bounds, " ")
	return r, nil
}
