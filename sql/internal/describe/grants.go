package describe

import (
	"context"
	"errors"
	"slices"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// ShowGrants is SHOW GRANTS [ON object], with the grants that the object inherits and those on its parts. The owner of
// a database has the right own.
func (d *Describer) ShowGrants(ctx context.Context, f *stmt.Fragment, n *syntax.Show, out result.Output) error {
	wanted := func(catalog.Object) bool { return true }
	if n.Name != nil {
		only := d.lake.Securable(f, n.Kind, n.Name)
		wanted = func(on catalog.Object) bool { return on.Covers(only) || only.Covers(on) }
	}
	if err := d.lake.LoadRights(ctx); err != nil {
		return err
	}
	rights := d.lake.Rights()
	rows := slices.DeleteFunc(rights.Rows(), func(row [3]string) bool {
		return !wanted(catalog.OnDatabase(row[0])) || d.lake.MayIn(ctx, row[0], catalog.See) != nil
	})
	for _, g := range rights.Objects {
		if !wanted(g.Object) {
			continue
		}
		who, err := d.lake.Who(ctx)
		if err != nil {
			return err
		}
		for _, row := range rights.Listed(who, g) {
			name, err := d.objectName(ctx, g.Object)
			if err != nil {
				return err
			}
			if name != "" {
				rows = append(rows, [3]string{name, row[0], row[1]})
			}
		}
	}
	return result.Send(out, result.TextColumns("database", "name", "rights"), func(row func(...any)) {
		for _, r := range rows {
			row(r[0], r[1], r[2])
		}
	})
}

// objectName returns an object with the present name of its column, or "" if that was dropped.
func (d *Describer) objectName(ctx context.Context, on catalog.Object) (string, error) {
	if on.Column == "" {
		return on.String(), nil
	}
	fields, _, err := d.lake.ColumnsOf(ctx, stmt.InLake([]string{on.Database, on.Name}))
	if errors.As(err, new(*lake.NoTableError)) {
		return on.String() + " (" + on.Column + ")", nil
	}
	i := slices.IndexFunc(fields, func(f deltalake.Field) bool { return catalog.OnColumn(on, f) == on })
	if i < 0 {
		return "", err
	}
	return on.String() + " (" + fields[i].Name + ")", nil
}
