package ddl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// CreateView keeps a query under a name.
func (x *Executor) CreateView(ctx context.Context, f *stmt.Fragment, n *syntax.CreateView, out result.Output) error {
	path, names, body := f.Table(n.View), syntax.Names(n.Columns), f.Part(n.Query.Span)
	if params := sqltext.ParamNames(body.Toks); params != nil {
		return fmt.Errorf("a view stays, and the value of :%s does not: write the value", params[0])
	}
	called := strings.Join(path, ".")
	r, err := x.session.Disambiguate(ctx, stmt.Ref{Path: path})
	if err != nil {
		return err
	}
	c, err := x.lake.CatalogToChange(ctx, path)
	if err != nil {
		return err
	}
	_, err = x.lake.Open(ctx, path)
	old, exists := errors.AsType[*lake.ViewError](err)
	said := body.Src
	text, rerr := x.session.WithAbsolutePaths(ctx, body)
	switch {
	case rerr != nil:
		return rerr
	case err == nil:
		return sqltext.Mistakef("TABLE_OR_VIEW_ALREADY_EXISTS",
			"%s is a table: a view needs a name of its own", called)
	case !exists && !errors.Is(err, deltalake.ErrNotFound):
		return err
	case exists && (n.IfNotExists || !f.Spark && names == nil && (old.View.SQL == text || old.View.SQL == said) &&
		old.View.Within == f.Within): // a script may say it every night
		return out.Done(called+" is a view already", 0)
	case exists && !n.Replace:
		return sqltext.Mistakef("TABLE_OR_VIEW_ALREADY_EXISTS",
			"view %s exists: CREATE OR REPLACE VIEW replaces it, IF NOT EXISTS leaves it", old.Name)
	}
	fields, err := x.session.ViewColumns(ctx, r, body, names == nil)
	if err != nil {
		return err
	}
	v := &catalog.View{SQL: text, Spark: ForSpark(text), Within: f.Within}
	if f.Spark {
		v.Spark = text
	}
	if names != nil {
		if len(names) != len(fields) {
			return sqltext.Mistakef("",
				"the query has %d columns, and %d are named", len(fields), len(names))
		}
		for i, name := range names {
			fields[i].Name = name
		}
		v.SQL, v.Spark = sqltext.ColumnsAs(v.SQL, fields, sqltext.Ident),
			sqltext.ColumnsAs(v.Spark, fields, sqltext.Backticks)
	}
	if f.Spark {
		v.Settings = f.Settings.Values()
		v.Dialect = catalog.SparkDialect(v.Settings)
		v.SQL = `SELECT error('this view has the dialect spark: read it with a newer Weir')`
	}
	if v.Schema, err = json.Marshal(deltalake.NewSchema(fields...)); err != nil {
		return err
	}
	if exists {
		database, name := stmt.InCatalog(strings.Split(old.Name, "."))
		err = c.Alter(ctx, database, name, catalog.Entry{Database: database, Name: name, View: v})
		if err != nil {
			return err
		}
		if x.lostGrants(ctx, c, old.Reader) {
			return out.Done(called+" is a view, and has lost the grants to its old definition: repeat GRANT … TO VIEW", 0)
		}
	} else if err := x.lake.Register(ctx, path, catalog.Entry{View: v}); err != nil {
		return err
	}
	return out.Done(called+" is a view", 0)
}

// lostGrants reports whether a view had grants when the statement began, and has none now.
func (x *Executor) lostGrants(ctx context.Context, c *catalog.Catalog, view catalog.Person) bool {
	if !x.lake.Rights().HasGrants(view) {
		return false
	}
	now, err := c.Rights(ctx)
	return err == nil && !now.HasGrants(view)
}

// ForSpark writes a query as Spark reads it: there "x" is a text, and \ begins an escape.
func ForSpark(src string) string {
	return sqltext.Rewrite(src, func(t syntax.Token, written string) string {
		switch t.Kind {
		case syntax.NameToken:
			return sqltext.Backticks(t.Text)
		case syntax.StringToken:
			return syntax.QuoteString(t.Text, syntax.Spark)
		}
		return written
	})
}

// AlterView is ALTER VIEW name AS query, or RENAME TO.
func (x *Executor) AlterView(ctx context.Context, f *stmt.Fragment, n *syntax.AlterView, out result.Output) error {
	path := f.Table(n.View)
	if _, err := x.lake.View(ctx, path); err != nil {
		return err
	}
	if n.RenameTo != nil {
		return x.rename(ctx, path, n.RenameTo, out)
	}
	return x.CreateView(ctx, f, &syntax.CreateView{Replace: true, View: n.View, Query: n.Query}, out)
}
