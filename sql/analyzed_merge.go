package sql

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// checkAnalyzedMerge fails if EXPLAIN ANALYZE would run a MERGE in which several source rows change one row. That is
// the only way for a MERGE to reach DuckDB, on a temporary table, and DuckDB would apply an arbitrary one of the rows.
func (s *Session) checkAnalyzedMerge(ctx context.Context, f *stmt.Fragment) error {
	start := slices.IndexFunc(f.Toks, func(t syntax.Token) bool { return t.Is("MERGE") || t.Is("WITH") })
	if f.Verb != "EXPLAIN" || start < 0 || !slices.ContainsFunc(f.Toks[:start], func(t syntax.Token) bool { return t.Is("ANALYZE") }) {
		return nil
	}
	inner := f.Part(syntax.Span{From: f.Toks[start].From, To: len(f.Src)})
	parsed, _ := inner.Parse() // DuckDB reports what is wrong with it
	m, ok := parsed.(*syntax.Merge)
	if !ok {
		return nil
	}
	text := func(n syntax.Node) string { return n.Pos().Of(inner.Src) }
	var conditions []string
	for _, c := range m.Clauses {
		switch {
		case c.Match != syntax.Matched:
		case c.If == nil:
			conditions = append(conditions, "true")
		default:
			conditions = append(conditions, "("+text(c.If)+")")
		}
	}
	if conditions == nil {
		return nil
	}
	last := m.Table[len(m.Table)-1]
	with, alias, table := "", last.Of(inner.Src), inner.Src[m.Table[0].From:last.To]
	if m.With != nil {
		with = text(m.With)
	}
	if m.Alias.Name != "" {
		alias = m.Alias.Of(inner.Src)
	}
	q, err := s.prepare(ctx, f.With(fmt.Sprintf(`%s SELECT error('several source rows match the same row of the table: `+
		`make the rows in USING unique by the join condition') FROM %s AS %s JOIN %s ON %s WHERE %s GROUP BY %[3]s.rowid HAVING count(*) > 1`,
		with, table, alias, text(m.Source), text(m.On), strings.Join(conditions, " OR "))))
	if err != nil {
		return err
	}
	return s.db.Exec(ctx, q)
}
