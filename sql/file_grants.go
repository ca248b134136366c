package sql

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/localpath"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// fileGrants holds the files that DuckDB opens itself to the user's grants, for Options.GrantsOnFiles.
//
// Reads need no list of functions: DuckDB's own list of allowed paths gets nothing that the user may not read. That
// list does not tell reading from writing, so writes are checked in each statement.
type fileGrants struct {
	lake     *lake.Lake
	readOnly bool             // DuckDB can open a path that the user may not change
	denied   map[string]error // the patterns that match a closed file
}

// restricts reports whether any file may be closed to the user.
func (g *fileGrants) restricts(ctx context.Context) bool { return g.lake.RestrictsFiles(ctx) }

// permitted returns those of some paths that DuckDB may open. It gets the other files of tables through links.
func (g *fileGrants) permitted(ctx context.Context, paths []string) []string {
	if !g.restricts(ctx) {
		return paths
	}
	return slices.DeleteFunc(slices.Clone(paths), func(path string) bool {
		reads := g.lake.MayUseFiles(ctx, path, catalog.Select) == nil
		writes := g.lake.MayUseFiles(ctx, path, catalog.Modify) == nil
		g.readOnly = g.readOnly || reads && !writes
		createsIt := writes && !localpath.Exists(path)
		return g.denied[path] != nil || !reads && !createsIt
	})
}

// checkPattern withholds a pattern if one of its matches is closed, because even the names of files can hold values.
func (g *fileGrants) checkPattern(ctx context.Context, pattern string, matches []string) {
	for _, file := range matches {
		if err := g.lake.MayUseFiles(ctx, file, catalog.Select); err != nil {
			g.denied[pattern] = err
			return
		}
	}
}

// whyBarred explains a path that DuckDB has refused.
func (g *fileGrants) whyBarred(ctx context.Context, path string) error {
	return cmp.Or(g.denied[localpath.Absolute(path)], g.lake.MayUseFiles(ctx, path, catalog.Select), duck.NotAllowed(path))
}

// checkWrites checks the targets of COPY and EXPORT DATABASE. It goes by tokens, because DuckDB also runs forms that
// Weir does not parse, and those within EXPLAIN ANALYZE.
func (g *fileGrants) checkWrites(ctx context.Context, f *stmt.Fragment) error {
	if !g.restricts(ctx) {
		return nil
	}
	for i, t := range f.Toks {
		at := -1
		if t.Is("copy") {
			at = afterTo(f.Toks, i)
		} else if t.Is("export") && f.Toks[i+1].Is("database") {
			at = max(afterTo(f.Toks, i), i+2)
		}
		if at < 0 || f.Toks[at].Kind == syntax.EndToken {
			continue
		}
		target, next := f.Toks[at], f.Toks[at+1]
		isConstant := target.Kind != syntax.SymbolToken && next.Kind != syntax.StringToken
		if !isConstant && g.readOnly {
			return result.Refused("the grants on a computed path cannot be checked: write to a literal or a parameter")
		}
		if err := g.lake.MayUseFiles(ctx, f.Value(target), catalog.Modify); err != nil && isConstant {
			return err
		}
	}
	return nil
}

// afterTo returns the index of the token after the next TO outside of parentheses, or -1.
func afterTo(toks []syntax.Token, from int) int {
	for i, depth := from, 0; i < len(toks) && depth >= 0; i++ {
		switch {
		case toks[i].Is("("):
			depth++
		case toks[i].Is(")"):
			depth--
		case toks[i].Is("to") && depth == 0 && !toks[i-1].Is("similar"):
			return i + 1
		}
	}
	return -1
}

// A sandbox evaluates the expressions that give paths before the session's DuckDB is limited. That one could still read
// a closed file, and the value would show in its setting allowed_paths.
type sandbox struct {
	db        duck.DB
	variables []string // the statements that have set them
}

// reopen starts a DuckDB that opens only some paths, and has the variables so far.
func (b *sandbox) reopen(ctx context.Context, o Options, folders, files []string) error {
	err := b.db.Close()
	b.db = duck.DB{}
	err = errors.Join(err, b.db.Connect(ctx, duck.Options{Memory: o.Memory, Threads: 1, Temp: o.Temp}))
	if err == nil {
		err = b.db.Limit(ctx, folders, files)
	}
	if err != nil {
		return errors.Join(err, b.close())
	}
	return b.db.SetAll(ctx, b.variables...)
}

func (b *sandbox) close() error {
	defer func() { b.db = duck.DB{} }()
	return b.db.Close()
}
