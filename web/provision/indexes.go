package provision

import (
	"context"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/tablename"
	"github.com/weirstream/weir/internal/clock"
)

// Indexes checks some changes, and makes them unless it is a dry run. It returns the indexes that the person may see.
func Indexes(
	ctx context.Context, root string, who catalog.Person, req api.IndexChanges, dryRun bool,
) (visible []api.Index, err error) {
	names, err := catalog.Open(ctx, root, clock.Wall())
	if err != nil {
		return nil, err
	}
	rights, err := names.Rights(ctx)
	if err != nil {
		return nil, err
	}
	var changes []catalog.IndexChange
	for i, x := range slices.Concat(req.Drop, req.Put) {
		database, table, ok := tablename.Split(x.Table)
		drops := i < len(req.Drop)
		if !ok || x.Name == "" || x.MaxLag < 0 || len(x.Columns) == 0 && !drops {
			return nil, api.Errorf(api.InvalidRequest,
				"the index %q of %q needs a name, DATABASE.TABLE, columns and no negative bound", x.Name, x.Table)
		}
		if err := rights.Decide(who, catalog.OnTable(database, table), catalog.Modify); err != nil {
			return nil, err
		}
		d := catalog.Index{
			Database: database, Table: table, Name: x.Name, Columns: x.Columns, MaxLag: x.MaxLag, Project: x.Project,
		}
		if drops {
			changes = append(changes, d.Drop)
		} else {
			changes = append(changes, d.Put)
		}
	}
	if !dryRun {
		if err := names.ChangeIndexes(ctx, changes...); err != nil {
			return nil, err
		}
	}
	all, err := names.Indexes(ctx)
	for _, d := range all {
		if rights.Decide(who, catalog.OnTable(d.Database, d.Table), catalog.See) == nil {
			visible = append(visible, api.Index{
				Table: d.Database + "." + d.Table, Name: d.Name, Columns: d.Columns, MaxLag: d.MaxLag, Project: d.Project,
			})
		}
	}
	return visible, err
}
