package ddl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sparksql"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// AlterTable is ALTER TABLE, one commit each time.
func (x *Executor) AlterTable(ctx context.Context, f *stmt.Fragment, n *syntax.AlterTable, out result.Output) error {
	if err := x.session.NotTemporary(ctx, f, n.Table); err != nil {
		return err
	}
	path := f.Table(n.Table)
	name := strings.Join(path, ".")
	if c, ok := n.Change.(*syntax.RenameTable); ok {
		return x.rename(ctx, path, c.To, out)
	}
	if err := x.lake.MayTestRows(ctx, path); err != nil {
		return err
	}
	t, err := x.lake.Existing(ctx, path)
	if err != nil {
		return err
	}
	if x.session.AlreadyWrote(t) {
		return out.Done(fmt.Sprintf("%s is at version %d", name, t.Latest().Version()), 0)
	}
	before := t.Latest().Version()
	snap, err := altered(ctx, x.printer, f, n.Change, t)
	if _, ok := n.Change.(*syntax.AddConstraint); ok {
		err = x.lake.Censor(ctx, path, err)
	}
	if c, ok := n.Change.(*syntax.RenameColumn); ok && err == nil {
		err = x.renameInIndexes(ctx, path, c)
	}
	if err != nil {
		return fmt.Errorf("table %s: %w", name, err)
	}
	if snap.Version() == before {
		return out.Done(fmt.Sprintf("%s stays at version %d: there was nothing to do", name, before), 0)
	}
	return out.Done(fmt.Sprintf("%s is at version %d", name, snap.Version()), 0)
}

// altered makes one change to a table.
func altered(
	ctx context.Context, p *sparksql.Printer, f *stmt.Fragment, change syntax.Alteration, t *deltalake.Table,
) (*deltalake.Snapshot, error) {
	switch c := change.(type) {
	case *syntax.ChangePartitions:
		return nil, errors.New("a Delta table has the partitions that its rows fall into: INSERT makes them, and DELETE FROM … WHERE removes them")
	case *syntax.RepairPartitions:
		return nil, errors.New("a Delta table knows its partitions: leave the statement out")
	case *syntax.AddConstraint:
		return addConstraint(ctx, f, c, t)
	case *syntax.DropConstraint:
		if _, ok := t.Latest().Metadata().Configuration["delta.constraints."+strings.ToLower(c.Name.Name)]; !ok && c.IfExists {
			return t.Latest(), nil
		}
		return t.DropConstraint(ctx, c.Name.Name)
	case *syntax.AddColumns:
		return addColumns(ctx, f, c, t)
	case *syntax.DropColumns:
		return dropColumns(ctx, c, t)
	case *syntax.RenameColumn:
		if len(c.To) > 1 {
			return nil, f.ErrorAt(c.To[0].Span, "a field stays in its struct: write the new name without dots")
		}
		return t.RenameField(ctx, c.Column.Parts(), c.To.String())
	case *syntax.ReplaceColumns:
		fields, err := plainFields(f, c.Columns...)
		if err != nil {
			return nil, err
		}
		return t.ReplaceColumns(ctx, deltalake.NewSchema(fields...))
	case *syntax.SetComment:
		return t.SetDescription(ctx, c.Comment.Value)
	case *syntax.AlterColumn:
		return changeColumn(ctx, p, f, c, t)
	case *syntax.SetProperties:
		props := map[string]*string{}
		for _, p := range c.Properties {
			props[p.Key] = &p.Value
		}
		return t.SetProperties(ctx, props)
	case *syntax.UnsetProperties:
		return unsetProperties(ctx, c, t)
	case *syntax.ClusterBy:
		return t.ClusterBy(ctx, syntax.Names(c.Columns)...)
	}
	return nil, f.Expected("a change that a Delta table has", change)
}

// plainFields returns columns for a table that has rows, in which they cannot have values.
func plainFields(f *stmt.Fragment, defs ...*syntax.ColumnDef) ([]deltalake.Field, error) {
	for _, def := range defs {
		if def.Default != nil || def.Generated != nil || def.Identity != nil {
			return nil, notAddable(def)
		}
	}
	return f.DeclaredFields(defs)
}

func notAddable(def *syntax.ColumnDef) error {
	return fmt.Errorf("column %s is null in the rows that are there: add it with a type and a comment only; ALTER COLUMN can then set a default", def.Name.Name)
}

// hasField reports whether a path names a column of a table, or a field within one.
func hasField(t *deltalake.Table, path []string) bool {
	of := t.Latest().Schema().Struct()
	for _, name := range path {
		i := column.FieldIndex(of.Fields, name)
		if i >= 0 {
			of = of.Fields[i].Type
		} else if of = map[string]*deltalake.Type{"key": of.Key, "value": of.Elem, "element": of.Elem}[strings.ToLower(name)]; of == nil {
			return false
		}
	}
	return true
}

// addColumns is ADD COLUMNS (a int COMMENT 'x', s.b string FIRST).
func addColumns(
	ctx context.Context, f *stmt.Fragment, c *syntax.AddColumns, t *deltalake.Table,
) (*deltalake.Snapshot, error) {
	var added []deltalake.NewField
	for _, n := range c.Columns {
		fields, err := plainFields(f, n.Def)
		switch {
		case c.IfNotExists && hasField(t, append(n.Parent.Parts(), n.Def.Name.Name)):
		case err != nil:
			return nil, err
		case n.Def.NotNull:
			return nil, notAddable(n.Def)
		case len(n.Parent) == 0 && hasField(t, []string{n.Def.Name.Name}):
			return nil, sqltext.Mistakef("FIELD_ALREADY_EXISTS", "there is a column %s already", n.Def.Name.Name)
		default:
			added = append(added, deltalake.NewField{Within: n.Parent.Parts(), Field: fields[0], First: n.First, After: n.After.Name})
		}
	}
	return t.AddFields(ctx, added...)
}

// dropColumns is DROP COLUMNS (a, s.b).
func dropColumns(ctx context.Context, c *syntax.DropColumns, t *deltalake.Table) (*deltalake.Snapshot, error) {
	var paths [][]string
	for _, name := range c.Columns {
		if !c.IfExists || hasField(t, name.Parts()) {
			paths = append(paths, name.Parts())
		}
	}
	return t.DropFields(ctx, paths...)
}

// changeColumn is ALTER COLUMN.
func changeColumn(
	ctx context.Context, p *sparksql.Printer, f *stmt.Fragment, c *syntax.AlterColumn, t *deltalake.Table,
) (*deltalake.Snapshot, error) {
	name, last := c.Column.String(), len(c.Column)-1
	var err error
	switch {
	case c.SetNotNull:
		return nil, fmt.Errorf("rows that are there may lack %[1]s: ADD CONSTRAINT has_%[1]s CHECK (%[1]s IS NOT NULL) looks at them, and at new ones", name)
	case c.SyncIdentity:
		return t.SyncIdentity(ctx, name)
	}
	change := deltalake.ColumnChange{Nullable: c.DropNotNull, First: c.First, After: c.After.String()}
	if c.Type != nil {
		if change.Type, err = expr.TypeOf(c.Type); err != nil {
			return nil, f.Located(err)
		}
	}
	if c.Comment != nil {
		comment, err := f.Constant(c.Comment, "a comment in quotes", syntax.String)
		if err != nil {
			return nil, err
		}
		change.Comment = &comment
	}
	if c.DropDefault || c.Default != nil {
		text, err := newDefault(ctx, p, f, c, t.Latest())
		if err != nil {
			return nil, err
		}
		change.Default = &text
	}
	return t.ChangeField(ctx, c.Column[:last].Parts(), c.Column[last].Name, change)
}

// newDefault returns the text that SET DEFAULT stores, and "" for DROP DEFAULT.
func newDefault(
	ctx context.Context, p *sparksql.Printer, f *stmt.Fragment, c *syntax.AlterColumn, snap *deltalake.Snapshot,
) (string, error) {
	field, err := coldef.Find(snap.Schema().Fields, c.Column.String())
	if err != nil || c.Default == nil {
		return "", err
	}
	if f.Spark && !slices.Contains(snap.Protocol().Features(), coldef.DefaultsFeature) {
		return "", coldef.ErrNoDefaults
	}
	text, err := f.StoredText(c.Default)
	if err != nil {
		return "", err
	}
	return text, p.CheckDefault(ctx, coldef.WithMetadata(field, coldef.DefaultKey, text))
}

func unsetProperties(ctx context.Context, c *syntax.UnsetProperties, t *deltalake.Table) (*deltalake.Snapshot, error) {
	props := map[string]*string{}
	for _, key := range c.Keys {
		if _, ok := t.Latest().Metadata().Configuration[key]; ok {
			props[key] = nil
		} else if !c.IfExists {
			return nil, fmt.Errorf("there is no property %s: UNSET TBLPROPERTIES IF EXISTS does not mind", key)
		}
	}
	if len(props) == 0 {
		return t.Latest(), nil
	}
	return t.SetProperties(ctx, props)
}

func addConstraint(
	ctx context.Context, f *stmt.Fragment, c *syntax.AddConstraint, t *deltalake.Table,
) (*deltalake.Snapshot, error) {
	stored, err := f.StoredText(c.Check)
	if err != nil {
		return nil, err
	}
	return t.AddConstraint(ctx, c.Name.Name, stored)
}

// rename is RENAME TO: without a database the table stays in its own.
func (x *Executor) rename(ctx context.Context, path []string, newName syntax.Name, out result.Output) error {
	to := stmt.InLake(newName.Parts())
	if len(newName) == 1 {
		to = append(path[:len(path)-1:len(path)-1], to[0])
	}
	c, err := x.lake.CatalogToChange(ctx, path, to)
	if err != nil {
		return err
	}
	database, name, err := entryName(ctx, c, path)
	if err != nil {
		return err
	}
	from, into := strings.Join(path, "."), strings.Join(to, ".")
	e, err := c.Table(ctx, database, name)
	if errors.Is(err, catalog.ErrNotFound) {
		return x.lake.Unknown(from)
	}
	if err != nil {
		return err
	}
	if e.Location == c.Location(e.Database, e.Name) {
		e.Location = ""
	}
	e.Database, e.Name = stmt.InCatalog(to)
	if err := c.Alter(ctx, database, name, *e); err != nil {
		return err
	}
	if err := x.session.Forget(ctx, path); err != nil {
		return err
	}
	return out.Done(from+" is "+into, 0)
}
