package ddl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/index"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// tableInCatalog returns the database and the name of a table as the lake spells them.
func (x *Executor) tableInCatalog(ctx context.Context, path []string) (database, table string, err error) {
	at, err := x.lake.Place(ctx, path)
	database, table = stmt.InCatalog(at.Path)
	return database, table, err
}

// CreateIndex is CREATE INDEX on a table that the session may modify.
//
// Released versions accepted every such statement without effect, and pandas sends one with each table. So unless it
// has a lag bound, it fails only where it would in PostgreSQL, and otherwise warns.
func (x *Executor) CreateIndex(
	ctx context.Context, f *stmt.Fragment, n *syntax.CreateIndex, t *deltalake.Table, out result.Output,
) error {
	text, err := x.declareIndex(ctx, f.Table(n.Table), n, t)
	if err == nil {
		return out.Done(text, 0)
	}
	refusal, refused := errors.AsType[*index.Error](err)
	if ctx.Err() != nil || BoundsLag(f) || refused && refusal.SQLState != index.Unsupported {
		return err
	}
	text = "the statement has no effect, because " + err.Error()
	if x.lake.Warn != nil {
		x.lake.Warn(text)
	}
	return out.Done(text, 0)
}

// BoundsLag reports whether a CREATE INDEX, even one that was not parsed, has the option for a lag bound.
func BoundsLag(f *stmt.Fragment) bool {
	with := slices.IndexFunc(f.Toks, func(t syntax.Token) bool { return t.Is("with") })
	return with > 0 && slices.ContainsFunc(f.Toks[with:], func(t syntax.Token) bool {
		return strings.EqualFold(t.Text, index.LagOption)
	})
}

func (x *Executor) declareIndex(
	ctx context.Context, path []string, n *syntax.CreateIndex, t *deltalake.Table,
) (summary string, err error) {
	database, table, err := x.tableInCatalog(ctx, path)
	if err != nil {
		return "", err
	}
	if len(path) > 2 || strings.Contains(table, "/") {
		return "", index.Errorf(index.Unsupported,
			"%s is not in a database of the lake: only such a table can have an index", n.Table)
	}
	at, err := x.lake.ExternalLocation(ctx, path)
	if err != nil {
		return "", err
	}
	if at != "" && x.lake.Names.DatabaseAt(at) != catalog.Top(database) {
		return "", index.Errorf(index.Unsupported,
			"%s lies outside the folder of its database: index a materialized view of it", n.Table)
	}
	if index.HasForeignFiles(t.Latest().Files()) {
		return "", index.Errorf(index.Unsupported,
			"%s has files outside its own folder: index a DEEP CLONE of it", n.Table)
	}
	schema := t.Latest().Schema()
	d, err := index.Declared(n, database, table, schema)
	if err != nil {
		return "", err
	}
	all, err := x.lake.Indexes(ctx)
	if err != nil {
		return "", err
	}
	summary = fmt.Sprintf("%s has the index %s", n.Table, d.Name)
	var warnings []string
	i := slices.IndexFunc(all, d.Is)
	switch {
	case i < 0:
	case n.IfNotExists,
		all[i].MaxLag == d.MaxLag && slices.EqualFunc(all[i].Columns, d.Columns, strings.EqualFold):
		return summary + " already", nil
	case all[i].Inherited:
		warnings = append(warnings, fmt.Sprintf("this replaces the index %s on (%s), which %s kept when it was "+
			"replaced: DROP INDEX first to end this warning", d.Name, strings.Join(all[i].Columns, ", "), n.Table))
	default:
		// PostgreSQL generates a free name, tells letter cases apart, and drops an index with its column.
		state := "42P07"
		if _, err := index.KeyColumns(schema, all[i].Columns); err != nil || n.Name.Name != all[i].Name {
			state = index.Unsupported
		}
		return "", index.Errorf(state, "the index %s of %s exists already: drop it first", d.Name, n.Table)
	}
	for _, name := range d.Columns {
		if kind := schema.Fields[schema.Index(name)].Type.Kind; kind == deltalake.KindFloat || kind == deltalake.KindDouble {
			summary += "; it answers no SQL query by the floating-point column " + name + ", so make that a decimal"
		}
	}
	if d.MaxLag == 0 {
		summary += "; without WITH (max_lag = '1s'), it serves only sessions that set a lag bound"
	}
	return result.WithWarnings(summary, warnings), x.lake.ChangeIndexes(ctx, d.Put, d.MaxLag == 0)
}

// inheritIndexes marks the indexes of a table that was replaced. They go on serving lookups. But a script may declare
// their names again, as it can where an index ends with its table.
func (x *Executor) inheritIndexes(ctx context.Context, path []string) error {
	database, table, err := x.tableInCatalog(ctx, path)
	if err != nil {
		return err
	}
	return x.lake.ChangeIndexes(ctx, func(all []catalog.Index) []catalog.Index {
		for i, d := range all {
			all[i].Inherited = d.Inherited || d.Project == "" && d.On(database, table)
		}
		return all
	}, true)
}

// DropIndex is DROP INDEX. The table need not exist any more.
func (x *Executor) DropIndex(ctx context.Context, f *stmt.Fragment, n *syntax.DropIndex, out result.Output) (err error) {
	database, name := stmt.InCatalog(f.Table(n.Name))
	table := ""
	if n.Table != nil {
		if database, table, err = x.tableInCatalog(ctx, f.Table(n.Table)); err != nil {
			return err
		}
	}
	all, err := x.lake.Indexes(ctx)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(d catalog.Index) bool {
		return !strings.EqualFold(d.Name, name) || !strings.EqualFold(d.Database, database) ||
			table != "" && !d.On(database, table) || x.lake.May(ctx, []string{database, d.Table}, catalog.See) != nil
	})
	switch {
	case len(all) == 0 && n.IfExists:
		return out.Done("there is no index "+n.Name.String(), 0)
	case len(all) == 0:
		if database == catalog.Default {
			database = "main"
		}
		return index.Errorf("42704", "there is no index %s in database %s: SHOW INDEXES IN lists those of a table",
			name, database)
	case len(all) > 1:
		text := fmt.Sprintf("%d tables have an index %s, so none is dropped: add ON and the table", len(all), name)
		if n.IfExists { // which released versions always accepted
			return out.Done(text, 0)
		}
		return f.ErrorAt(n.Span, "%s", text)
	}
	if err := x.lake.May(ctx, []string{database, all[0].Table}, catalog.Modify); err != nil {
		return err
	}
	if err := x.lake.ChangeIndexes(ctx, all[0].Drop, false); err != nil {
		return err
	}
	return out.Done("the index "+n.Name.String()+" is dropped", 0)
}

// ShowIndexes is SHOW INDEXES IN table.
func (x *Executor) ShowIndexes(ctx context.Context, path []string, out result.Output) error {
	if _, err := x.lake.Existing(ctx, path); err != nil {
		return err
	}
	database, table, err := x.tableInCatalog(ctx, path)
	if err != nil {
		return err
	}
	all, err := x.lake.Indexes(ctx)
	if err == nil {
		err = out.Columns(result.TextColumns("name", "columns", index.LagOption, "project"))
	}
	for _, d := range all {
		lag := ""
		if d.MaxLag > 0 {
			lag = d.MaxLag.String()
		}
		if err == nil && d.On(database, table) {
			err = out.Row([]any{d.Name, strings.Join(d.Columns, ", "), lag, d.Project})
		}
	}
	if err != nil {
		return err
	}
	return out.End()
}

// renameInIndexes gives a column its new name in the indexes of its table.
func (x *Executor) renameInIndexes(ctx context.Context, path []string, c *syntax.RenameColumn) error {
	database, table, err := x.tableInCatalog(ctx, path)
	if err != nil || len(c.Column) > 1 {
		return err
	}
	return x.lake.ChangeIndexes(ctx, func(all []catalog.Index) []catalog.Index {
		for i, d := range all {
			k := slices.IndexFunc(d.Columns, func(name string) bool { return strings.EqualFold(name, c.Column[0].Name) })
			if k >= 0 && d.On(database, table) {
				all[i].Columns = slices.Clone(d.Columns)
				all[i].Columns[k] = c.To.String()
			}
		}
		return all
	}, true)
}
