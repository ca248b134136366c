package sql

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/describe"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// This file has the temporary views of the dialects spark and flink.

// A temporaryView is a query, files, or the rows of Session.Keep.
type temporaryView struct {
	query    *syntax.Query
	names    []syntax.Ident
	settings dialect.Settings // that the query was created with
	files    *external.FileSource
	kept     *ducksql.Table
}

// temporary returns the temporary view of a name, or nil. The translator may be nil.
func (t *translator) temporary(name syntax.Name) *temporaryView {
	if t == nil {
		return nil
	}
	return t.views[sqltext.NameKey(name)]
}

// table is ducksql.Options.Table for a statement of the session.
func (t *translator) table(ctx context.Context, f *stmt.Fragment, x syntax.Table) (*ducksql.Table, error) {
	name, ok := x.(*syntax.TableName)
	if !ok || t.temporary(name.Name) == nil {
		return t.s.printable(ctx, f, x)
	}
	switch v := t.temporary(name.Name); {
	case name.AsOf != nil:
		return nil, f.ErrorAt(name.AsOf.Span, "the temporary view %s has no versions: name a table with its database",
			name.Name)
	case v.kept != nil:
		return v.kept, nil
	case v.files != nil:
		return t.s.external.Read(ctx, v.files)
	default:
		return &ducksql.Table{View: v.query, Names: v.names, Settings: &v.settings}, nil
	}
}

// createView keeps a query. Its tables stay those of the current database, whatever USE says later.
func (t *translator) createView(ctx context.Context, f *stmt.Fragment, n *syntax.CreateView, out Output) error {
	if t.temporary(n.View) != nil && n.IfNotExists {
		return out.Done(n.View.String()+" is a view already", 0)
	}
	o, unqualified := t.options(ctx, f), map[syntax.Ident]bool{}
	o.Table = func(x syntax.Table) (*ducksql.Table, error) {
		if name, ok := x.(*syntax.TableName); ok && len(name.Name) == 1 && t.temporary(name.Name) == nil && !t.s.declared.has(name.Name.String()) {
			_, err := t.s.lake.Open(ctx, f.Table(name.Name))
			unqualified[name.Name[0]] = err == nil || errors.As(err, new(*lake.ViewError))
		}
		return t.table(ctx, f, x)
	}
	if _, err := t.s.printer.Query(n.Query, o); err != nil {
		return f.LocatedOnce(err)
	}
	q := syntax.Rewrite(n.Query, func(n syntax.Node) syntax.Node {
		if table, ok := n.(*syntax.TableName); ok && unqualified[table.Name[0]] {
			table.Name = append(syntax.NewName(cmp.Or(f.Within, catalog.Default)), table.Name...)
		}
		return n
	})
	return t.keep(f, n.View, n.Replace, &temporaryView{query: q, names: n.Columns, settings: f.Settings}, out)
}

func (t *translator) createFileView(ctx context.Context, f *stmt.Fragment, n *syntax.CreateFileView, out Output) error {
	files, err := external.NewFileSource(n.Format.Name, "", n.Options)
	if err != nil {
		return err
	}
	if files.Columns, err = f.DeclaredFields(n.Columns); err != nil {
		return err
	}
	if _, err := t.s.external.Read(ctx, files); err != nil {
		return err
	}
	return t.keep(f, n.View, n.Replace, &temporaryView{files: files}, out)
}

func (t *translator) keep(f *stmt.Fragment, name syntax.Name, replace bool, v *temporaryView, out Output) error {
	if t.temporary(name) != nil && !replace {
		return f.ErrorAt(name[0].Span, "the temporary view %s exists: CREATE OR REPLACE replaces it", name)
	}
	t.views[sqltext.NameKey(name)] = v
	return out.Done(name.String()+" is a temporary view", 0)
}

// cache keeps no rows, because Spark's cache changes no result either. With a query it creates a temporary view.
func (t *translator) cache(ctx context.Context, f *stmt.Fragment, n *syntax.Cache, out Output) error {
	if n.Query != nil {
		return t.createView(ctx, f, &syntax.CreateView{View: n.Table, Query: n.Query}, out)
	}
	if n.Table != nil && !n.IfExists {
		if _, err := t.table(ctx, f, &syntax.TableName{Name: n.Table}); err != nil {
			return err
		}
	}
	return out.Done("each statement reads the newest rows: there was nothing to do", 0)
}

// describe is DESCRIBE of a table, a view or a query, with the columns that Spark has for it.
func (t *translator) describe(ctx context.Context, f *stmt.Fragment, n *syntax.Describe, out Output) error {
	name := &syntax.TableName{Span: n.Span, Name: n.Name, AsOf: n.AsOf}
	var fields []deltalake.Field
	if n.Query == nil && t.temporary(n.Name) == nil && !t.s.declared.has(n.Name.String()) {
		table, err := t.table(ctx, f, name)
		if err != nil {
			return err
		}
		fields = table.Columns
		defer t.s.describer.WarnOfExceptions(ctx, f.Table(n.Name))
	} else {
		printed, err := t.s.printer.Query(cmp.Or(n.Query, sqltext.SelectAll(name)), t.options(ctx, f))
		if err != nil {
			return f.LocatedOnce(err)
		}
		fields = printed.Columns
	}
	return result.Send(out, result.DescribeColumns, func(row func(...any)) {
		for _, f := range fields {
			row(f.Name, coldef.TypeText(f), result.NullIfEmpty(coldef.Metadata(f, "comment")))
		}
	})
}

// globalViews is the database of CREATE GLOBAL TEMPORARY VIEW. Those too last as long as their session.
const globalViews = "global_temp"

func (t *translator) showGlobalViews(n *syntax.Show, out Output) error {
	return result.Send(describe.Matching(n, out), result.TableColumns, func(row func(...any)) {
		for _, name := range slices.Sorted(maps.Keys(t.views)) {
			if strings.HasPrefix(name, globalViews+".") {
				row(name)
			}
		}
	})
}
