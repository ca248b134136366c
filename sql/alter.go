package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/syntax"
)

// alter is ALTER TABLE, one commit each time.
func (s *Session) alter(ctx context.Context, f *fragment, n *syntax.AlterTable, out Output) error {
	if err := s.notTemporary(ctx, f, n.Table); err != nil {
		return err
	}
	path := f.table(n.Table)
	name := strings.Join(path, ".")
	if c, ok := n.Change.(*syntax.RenameTable); ok {
		return s.rename(ctx, path, c.To, out)
	}
	if err := s.lake.may(ctx, path, catalog.Modify); err != nil {
		return err
	}
	t, err := s.existing(ctx, path)
	if err != nil {
		return err
	}
	if s.did(t) {
		return out.Done(fmt.Sprintf("%s is at version %d", name, t.Latest().Version()), 0)
	}
	before := t.Latest().Version()
	snap, err := altered(ctx, f, n.Change, t)
	if err != nil {
		return fmt.Errorf("table %s: %w", name, err)
	}
	if snap.Version() == before {
		return out.Done(fmt.Sprintf("%s stays at version %d: there was nothing to do", name, before), 0)
	}
	return out.Done(fmt.Sprintf("%s is at version %d", name, snap.Version()), 0)
}

// altered makes one change to a table.
func altered(ctx context.Context, f *fragment, change syntax.Alteration, t *deltalake.Table) (*deltalake.Snapshot, error) {
	switch c := change.(type) {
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
		if err := topLevel(c.Column, c.To); err != nil {
			return nil, err
		}
		return t.RenameColumn(ctx, c.Column.String(), c.To.String())
	case *syntax.AlterColumn:
		return changeColumn(ctx, f, c, t)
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
	return nil, f.expected("a change that a Delta table has", change)
}

// topLevel refuses the names of fields within columns.
func topLevel(columns ...syntax.Name) error {
	for _, name := range columns {
		if len(name) > 1 {
			return fmt.Errorf("%s is a struct: its fields can be added, and neither renamed, changed nor dropped", name[0].Name)
		}
	}
	return nil
}

// addColumns is ADD COLUMNS (a int COMMENT 'x', b string), or ADD COLUMN s.c int for a field
// of the struct s.
func addColumns(ctx context.Context, text *fragment, c *syntax.AddColumns, t *deltalake.Table) (*deltalake.Snapshot, error) {
	add, err := deltalake.DeclaredSchema(c.Columns, text.src)
	if err != nil {
		return nil, text.located(err)
	}
	structs := c.Parent.Parts()
	have := t.Latest().Schema().Fields
	for _, name := range structs {
		f, err := (&target{fields: have}).field(name)
		if err != nil {
			return nil, err
		}
		if have = f.Type.Fields; f.Type.Kind != deltalake.KindStruct {
			return nil, fmt.Errorf("column %s is %s and has no fields", name, f.Type)
		}
	}
	add.Fields = slices.DeleteFunc(add.Fields, func(f deltalake.Field) bool {
		exists := slices.ContainsFunc(have, func(h deltalake.Field) bool { return strings.EqualFold(h.Name, f.Name) })
		_, comment := f.Metadata["comment"]
		switch {
		case exists && !c.IfNotExists:
			err = cmp.Or(err, fmt.Errorf("there is a column %s already", f.Name))
		case exists:
		case !f.Nullable || len(f.Metadata) > 1 || len(f.Metadata) == 1 && !comment:
			err = cmp.Or(err, fmt.Errorf("column %s is null in the rows that are there: add it with a type and a comment only", f.Name))
		}
		return exists
	})
	if err != nil || len(add.Fields) == 0 {
		return t.Latest(), err
	}
	for _, name := range slices.Backward(structs) {
		add = deltalake.NewSchema(deltalake.Col(name, add.Struct()))
	}
	return t.EvolveSchema(ctx, add)
}

// dropColumns is DROP COLUMNS (a, b).
func dropColumns(ctx context.Context, c *syntax.DropColumns, t *deltalake.Table) (*deltalake.Snapshot, error) {
	if err := topLevel(c.Columns...); err != nil {
		return nil, err
	}
	var names []string
	for _, name := range c.Columns {
		if !c.IfExists || t.Latest().Schema().Index(name.String()) >= 0 {
			names = append(names, name.String())
		}
	}
	if len(names) == 0 {
		return t.Latest(), nil
	}
	return t.DropColumns(ctx, names...)
}

// changeColumn is ALTER COLUMN.
func changeColumn(ctx context.Context, f *fragment, c *syntax.AlterColumn, t *deltalake.Table) (*deltalake.Snapshot, error) {
	name := c.Column.String()
	err := topLevel(c.Column, c.After)
	switch {
	case err != nil:
		return nil, err
	case c.SetNotNull:
		return nil, fmt.Errorf("rows that are there may lack %[1]s: ADD CONSTRAINT has_%[1]s CHECK (%[1]s IS NOT NULL) looks at them, and at new ones", name)
	case c.SyncIdentity:
		return t.SyncIdentity(ctx, name)
	}
	change := deltalake.ColumnChange{Nullable: c.DropNotNull, First: c.First, After: c.After.String()}
	if c.Type != nil {
		if change.Type, err = expr.TypeOf(c.Type); err != nil {
			return nil, f.located(err)
		}
	}
	if c.Comment != nil {
		comment, err := f.constant(c.Comment, "a comment in quotes", syntax.String)
		if err != nil {
			return nil, err
		}
		change.Comment = &comment
	}
	return t.ChangeColumn(ctx, name, change)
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

// addConstraint stores a condition as it was written, but with Spark's quotes, in which Delta's log holds constraints.
// A quote within a string stays doubled, because delta-rs does not take a backslash before it.
func addConstraint(ctx context.Context, f *fragment, c *syntax.AddConstraint, t *deltalake.Table) (*deltalake.Snapshot, error) {
	check := f.part(c.Check.Pos())
	if paramNames(check.toks) != nil {
		return nil, errors.New("a constraint stays in the table, and parameters do not: write the value")
	}
	stored := rewritten(syntax.WithoutComments(check.src, syntax.DuckDB), func(t syntax.Token, written string) string {
		switch t.Kind {
		case syntax.NameToken:
			return backticks(t.Text)
		case syntax.StringToken:
			return literal(strings.ReplaceAll(t.Text, `\`, `\\`))
		}
		return written
	})
	return t.AddConstraint(ctx, c.Name.Name, stored)
}

// rename is RENAME TO: without a database the table stays in its own.
func (s *Session) rename(ctx context.Context, path []string, newName syntax.Name, out Output) error {
	to := inLake(newName.Parts())
	if len(newName) == 1 {
		to = append(path[:len(path)-1:len(path)-1], to[0])
	}
	c, err := s.lake.naming(ctx, path, to)
	if err != nil {
		return err
	}
	database, name := inCatalog(path)
	from, into := strings.Join(path, "."), strings.Join(to, ".")
	e, err := c.Table(ctx, database, name)
	if errors.Is(err, catalog.ErrNotFound) {
		return s.lake.unknown(from)
	}
	if err != nil {
		return err
	}
	if e.Location == c.Location(e.Database, e.Name) {
		e.Location = ""
	}
	e.Database, e.Name = inCatalog(to)
	if err := c.Alter(ctx, database, name, *e); err != nil {
		return err
	}
	if err := s.forget(ctx, path); err != nil {
		return err
	}
	return out.Done(from+" is "+into, 0)
}
