package describe

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// ShowGrants is SHOW GRANTS [ON object], with the grants that the object inherits and those on its parts. The owner of
// a database has the right own.
func (d *Describer) ShowGrants(
	ctx context.Context, f *stmt.Fragment, n *syntax.Show, resolve Resolver, out result.Output,
) error {
	wanted := func(catalog.Object) bool { return true }
	if n.Name != nil {
		only := d.lake.Securable(f, n.Kind, n.Name)
		wanted = func(on catalog.Object) bool { return on.Covers(only) || only.Covers(on) }
	}
	if err := d.lake.LoadRights(ctx); err != nil {
		return err
	}
	rights, names := d.lake.Rights(), holders{resolve: resolve, notes: map[string]string{}}
	shown := catalog.Rights{Databases: map[string]*catalog.Grants{}}
	for database, g := range rights.Databases {
		if wanted(catalog.OnDatabase(database)) && d.lake.MayIn(ctx, database, catalog.See) == nil {
			shown.Databases[database] = names.markAll(ctx, g)
		}
	}
	rows := shown.Rows()
	for _, g := range rights.Objects {
		if !wanted(g.Object) {
			continue
		}
		who, err := d.lake.Who(ctx)
		if err != nil {
			return err
		}
		marked := &catalog.ObjectGrants{Object: g.Object, Grants: *names.markAll(ctx, &g.Grants)}
		for _, row := range rights.Listed(who, marked) {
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

// A Resolver returns the present ID of a user's name, and whether anybody has the name.
type Resolver func(ctx context.Context, name string) (id string, known bool, err error)

// holders marks the grantees who no longer have their names, such as revoked tokens.
type holders struct {
	resolve Resolver
	notes   map[string]string // by grantee
	err     error             // after which the cluster is not asked again
}

func (h *holders) markAll(ctx context.Context, g *catalog.Grants) *catalog.Grants {
	marked := &catalog.Grants{Owner: h.mark(ctx, g.Owner), To: map[string][]catalog.Right{}}
	for grantee, rights := range g.To {
		marked.To[h.mark(ctx, grantee)] = rights
	}
	return marked
}

// mark returns a grantee with the same ID, and any note after its name.
func (h *holders) mark(ctx context.Context, grantee string) string {
	name := catalog.GranteeName(grantee)
	rest, isUser := strings.CutPrefix(grantee, name)
	if !isUser || grantee == "" || grantee == catalog.Public {
		return grantee
	}
	if _, ok := h.notes[grantee]; !ok {
		h.notes[grantee] = h.note(ctx, name, grantee)
	}
	return name + h.notes[grantee] + rest
}

func (h *holders) note(ctx context.Context, name, grantee string) string {
	now, known := catalog.Person{Name: name}, false
	if h.err == nil {
		now.ID, known, h.err = h.resolve(ctx, name)
	}
	switch {
	case now.Grantee() == grantee:
		return ""
	case h.err != nil:
		return " (holder not checked)"
	case known && now.ID == "": // the cluster has no IDs to compare
		return ""
	}
	return " (former holder)"
}
