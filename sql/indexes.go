package sql

import (
	"context"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/index"
	"github.com/weirstream/weir/sql/internal/ddl"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// Indexes returns the indexes of the tables that the session's user may see.
func (s *Session) Indexes(ctx context.Context) ([]catalog.Index, error) {
	if err := s.lookAgain(ctx); err != nil {
		return nil, err
	}
	all, err := s.lake.Indexes(ctx)
	hidden := func(x catalog.Index) bool { return !s.lake.Allows(ctx, []string{x.Database, x.Table}, catalog.See) }
	return slices.DeleteFunc(all, hidden), err
}

// createIndex leaves the indexes of the session's own tables to DuckDB.
func (s *Session) createIndex(ctx context.Context, f *stmt.Fragment, n *syntax.CreateIndex, out Output) error {
	_, t, err := s.target(ctx, f, n.Table, catalog.Modify)
	if err == nil {
		return s.ddl.CreateIndex(ctx, f, n, t, out)
	}
	temporary, _ := s.db.HasTemporary(ctx, n.Table[len(n.Table)-1].Name) // err is the better error
	if temporary && !f.Spark && !ddl.BoundsLag(f) {
		return s.pass(ctx, f, n, out)
	}
	return err
}

// dropIndex does so too.
func (s *Session) dropIndex(ctx context.Context, f *stmt.Fragment, n *syntax.DropIndex, out Output) error {
	own := false
	if !f.Spark && n.Table == nil && (len(stmt.InLake(n.Name.Parts())) == 1 || strings.EqualFold(n.Name[0].Name, "temp")) {
		const exists = "SELECT EXISTS (FROM duckdb_indexes() WHERE lower(index_name) = lower($1))"
		if err := s.db.Conn.QueryRowContext(ctx, exists, n.Name[len(n.Name)-1].Name).Scan(&own); err != nil {
			return err
		}
	}
	if own {
		return s.pass(ctx, f, n, out)
	}
	return s.ddl.DropIndex(ctx, f, n, out)
}

// ignoreIndex accepts a CREATE INDEX that was not parsed, as released servers did, unless it is unique or has a lag
// bound. It reports whether f is one.
func (s *Session) ignoreIndex(ctx context.Context, f *stmt.Fragment, out Output) (done bool, err error) {
	const form = "an index has only columns, as in CREATE INDEX ON t (a, b) WITH (max_lag = '1s')"
	on := slices.IndexFunc(f.Toks, func(t syntax.Token) bool { return t.Is("on") })
	if on < 0 || f.Verb != "CREATE" {
		return false, nil
	}
	path, _ := f.Path(on + 1)
	if f.Toks[1].Is("unique") && len(path) > 0 {
		if _, _, err := s.target(ctx, f, syntax.NewName(path...), catalog.Modify); err == nil {
			return true, index.Errorf(index.Unsupported, "an index cannot enforce unique keys: leave out UNIQUE")
		}
	}
	if !f.Toks[1].Is("index") {
		return false, nil
	}
	if ddl.BoundsLag(f) {
		return true, index.Errorf(index.Unsupported, form)
	}
	if s.opts.Confined && len(path) > 0 {
		if _, _, err := s.target(ctx, f, syntax.NewName(path...), catalog.Modify); err == nil {
			return true, out.Done("the statement has no effect, because "+form, 0)
		}
	}
	return false, nil
}
