package lake

import (
	"context"
	"slices"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// This file lists the statements that a server runs for an analyst. A kind of statement that is not listed is refused,
// and so is every kind that is added later. The catalog refuses an analyst's writes too, for the paths that have no
// statement, such as the metastore's.

// MayRun returns why a server does not run a statement for its user, or nil.
func (l *Lake) MayRun(ctx context.Context, f *stmt.Fragment, statement syntax.Statement) error {
	if !l.Confined || onlyReads(f, statement) {
		return nil
	}
	who, err := l.Who(ctx)
	if err == nil && who.Analyst {
		return who.OnlyQueries()
	}
	return err
}

func onlyReads(f *stmt.Fragment, statement syntax.Statement) bool {
	switch n := statement.(type) {
	case *syntax.Query, *syntax.Raw:
		return isQuery(f.Toks)
	case *syntax.Explain: // ANALYZE runs what follows it
		if n.Query == nil {
			return false
		}
		inner := f.Part(n.Query.Span)
		explained, err := syntax.Parse(inner.Src, inner.Grammar())
		return err == nil && onlyReads(inner, explained)
	case *syntax.Show, *syntax.Describe, *syntax.Use, *syntax.UseCatalog, *syntax.Set, *syntax.Reset:
		return true
	case *syntax.Cancel: // it finds only the user's own statements
		return true
	case *syntax.Local: // drivers set the time zone, and a server locks all other settings
		return n.Verb == "SET" || n.Verb == "RESET"
	}
	return false
}

// isQuery goes by the verb, because DuckDB also runs forms that Weir does not parse. If such a form hides a write
// behind WITH, it has no target: DuckDB gets the lake's tables as views, and an analyst can create no table in it.
func isQuery(toks []syntax.Token) bool {
	first := slices.IndexFunc(toks, func(t syntax.Token) bool { return !t.Is("(") })
	return first >= 0 && slices.ContainsFunc(stmt.QueryVerbs, toks[first].Is)
}
