package sqljob

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog/functionfile"
	"github.com/weirstream/weir/catalog/tablename"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/udf"
)

// Function implements streaming.FunctionLake.
func (l lake) Function(name string) (*udf.Routine, error) {
	if l.root == nil {
		return nil, nil
	}
	root, err := l.root(l.ctx)
	if err != nil {
		return nil, err
	}
	store, err := l.open(l.ctx, root)
	if err != nil {
		return nil, err
	}
	database, last, qualified := strings.Cut(name, ".")
	if !qualified {
		database, last = tablename.DefaultDatabase, name
	}
	names, err := functionfile.Names(l.ctx, store)
	if err != nil || !slices.Contains(names[database], last) {
		return nil, err
	}
	stored, err := functionfile.Read(l.ctx, store, database, last)
	if err != nil {
		return nil, err
	}
	if stored.Dialect != functionfile.SparkDialect(stored.Settings) {
		return nil, fmt.Errorf("it has the dialect %s, which a job cannot compute: create it with weir sql --dialect spark",
			stored.Dialect)
	}
	r, err := udf.ParseRoutine(stored.SQL)
	settings, settingsErr := dialect.SettingsOf(stored.Settings)
	if err := cmp.Or(err, settingsErr); err != nil {
		return nil, err
	}
	within := strings.ToLower(cmp.Or(stored.Within, tablename.DefaultDatabase))
	r, invalid := udf.NewRoutine(inDatabase(r.Syntax, within, names[within], nil), &settings)
	if invalid != nil {
		return nil, invalid
	}
	return r, nil
}

// inDatabase qualifies the tables of a tree and its calls of some functions, so that no name of a job can hide them.
// ctes are the common table expressions around the tree.
func inDatabase[N syntax.Node](tree N, database string, functions, ctes []string) N {
	qualify := func(name syntax.Name) syntax.Name { return append(syntax.NewName(database), name...) }
	return syntax.Replace(tree, func(n syntax.Node) syntax.Node {
		switch n := n.(type) {
		case *syntax.TableName:
			if t := *n; len(t.Name) == 1 && !column.ContainsFold(ctes, t.Name.String()) {
				t.Name = qualify(t.Name)
				return &t
			}
		case *syntax.Call:
			if x := *n; column.ContainsFold(functions, x.Name.String()) && !dialect.IsBuiltin(x.Name.String()) {
				x.Name = qualify(x.Name)
				return inDatabase(&x, database, functions, ctes)
			}
		case *syntax.Query:
			if n.With == nil {
				break
			}
			body, with, visible := *n, *n.With, slices.Clip(ctes)
			body.With, with.CTEs = nil, nil
			for _, cte := range n.With.CTEs {
				if with.Recursive {
					visible = append(visible, cte.Name.Name)
				}
				with.CTEs = append(with.CTEs, inDatabase(cte, database, functions, visible))
				visible = append(visible, cte.Name.Name)
			}
			q := inDatabase(&body, database, functions, visible)
			q.With = &with
			return q
		}
		return nil
	})
}
