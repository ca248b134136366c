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
)

// alter is ALTER TABLE, one commit each time.
func (s *Session) alter(ctx context.Context, p *parser, out Output) error {
	if err := p.need("table"); err != nil {
		return err
	}
	if err := s.notTemporary(ctx, p); err != nil {
		return err
	}
	path, err := p.table()
	if err != nil {
		return err
	}
	name := strings.Join(path, ".")
	if p.is("rename to") {
		return s.rename(ctx, p, path, out)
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
	snap, err := s.altered(ctx, p, t)
	if err != nil {
		return fmt.Errorf("table %s: %w", name, err)
	}
	if snap.Version() == before {
		return out.Done(fmt.Sprintf("%s stays at version %d: there was nothing to do", name, before), 0)
	}
	return out.Done(fmt.Sprintf("%s is at version %d", name, snap.Version()), 0)
}

// cures say what to write instead of what a Delta table does not have.
var cures = []struct{ words, cure string }{
	{"replace columns", "REPLACE COLUMNS would lose rows' values: write ADD COLUMNS, DROP COLUMN or ALTER COLUMN"},
	{"set location", "a table keeps its place: DROP TABLE takes the name away, CREATE TABLE … LOCATION gives it to another"},
	{"add partition", "a Delta table has the partitions that its rows fall into: INSERT makes them"},
	{"drop partition", "a Delta table has the partitions that its rows fall into: DELETE FROM … WHERE takes them away"},
	{"recover partitions", "a Delta table knows its partitions: leave the statement out"},
	{"partition", "a Delta table has the partitions that its rows fall into: UPDATE changes them"},
	{"drop feature", "features of a table stay: CREATE TABLE … AS SELECT makes one without them"},
	{"add feature", "a feature comes with its property: SET TBLPROPERTIES ('delta.feature.NAME' = 'supported')"},
}

// altered does what stands behind the table's name.
func (s *Session) altered(ctx context.Context, p *parser, t *deltalake.Table) (*deltalake.Snapshot, error) {
	for _, c := range cures {
		if p.is(c.words) {
			return nil, errors.New(c.cure)
		}
	}
	switch {
	case p.is("add constraint"):
		return s.addConstraint(ctx, p, t)
	case p.is("drop constraint"):
		lenient := p.is("if exists")
		name, err := p.name("the name of a constraint")
		if err == nil {
			err = p.end()
		}
		if err != nil {
			return nil, err
		}
		if _, ok := t.Latest().Metadata().Configuration["delta.constraints."+strings.ToLower(name)]; !ok && lenient {
			return t.Latest(), nil
		}
		return t.DropConstraint(ctx, name)
	case p.is("add columns"), p.is("add column"), p.is("add"):
		return addColumns(ctx, p, t)
	case p.is("drop columns"), p.is("drop column"), p.is("drop"):
		return dropColumns(ctx, p, t)
	case p.is("rename column"):
		from, err := topColumn(p)
		if err == nil {
			err = p.need("to")
		}
		if err != nil {
			return nil, err
		}
		to, err := topColumn(p)
		if err == nil {
			err = p.end()
		}
		if err != nil {
			return nil, err
		}
		return t.RenameColumn(ctx, from, to)
	case p.is("alter column"), p.is("change column"), p.is("alter"), p.is("change"):
		return changeColumn(ctx, p, t)
	case p.is("set tblproperties"):
		set, err := p.properties()
		if err == nil {
			err = p.end()
		}
		if err != nil {
			return nil, err
		}
		props := map[string]*string{}
		for k, v := range set {
			props[k] = &v
		}
		return t.SetProperties(ctx, props)
	case p.is("unset tblproperties"):
		return unsetProperties(ctx, p, t)
	case p.is("cluster by"):
		var by []string
		var err error
		if !p.is("none") {
			by, err = p.names("a column")
		}
		if err == nil {
			err = p.end()
		}
		if err != nil {
			return nil, err
		}
		return t.ClusterBy(ctx, by...)
	}
	return nil, p.fault("ADD, ALTER, RENAME or DROP COLUMN, SET or UNSET TBLPROPERTIES, ADD or DROP CONSTRAINT, CLUSTER BY or RENAME TO")
}

// topColumn reads the name of a column of the table's own.
func topColumn(p *parser) (string, error) {
	name, err := p.name("a column")
	if err == nil && p.peek().is(".") {
		return "", fmt.Errorf("%s is a struct: its fields can be added, and neither renamed, changed nor dropped", name)
	}
	return name, err
}

// addColumns is ADD COLUMNS (a int COMMENT 'x', b string), or ADD COLUMN s.c int for a field
// of the struct s.
func addColumns(ctx context.Context, p *parser, t *deltalake.Table) (*deltalake.Snapshot, error) {
	lenient, open := p.is("if not exists"), p.is("(")
	var structs []string
	for p.peek().named() && p.toks[p.i+1].is(".") {
		structs = append(structs, p.take().text)
		p.take()
	}
	text := p.until(")")
	if open {
		if err := p.need(")"); err != nil {
			return nil, err
		}
	}
	if err := p.end(); err != nil {
		return nil, err
	}
	add, err := deltalake.ParseColumns(text)
	if err != nil {
		return nil, err
	}
	if len(structs) > 0 && len(add.Fields) > 1 || strings.Contains(add.Fields[len(add.Fields)-1].Name, ".") && !strings.ContainsAny(text, "`\"") {
		return nil, errors.New("fields of a struct are added one by one: ADD COLUMN s.field int")
	}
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
		case exists && !lenient:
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
func dropColumns(ctx context.Context, p *parser, t *deltalake.Table) (*deltalake.Snapshot, error) {
	lenient, open := p.is("if exists"), p.is("(")
	var names []string
	for {
		name, err := topColumn(p)
		if err != nil {
			return nil, err
		}
		if !lenient || t.Latest().Schema().Index(name) >= 0 {
			names = append(names, name)
		}
		if !p.is(",") {
			break
		}
	}
	if open {
		if err := p.need(")"); err != nil {
			return nil, err
		}
	}
	if err := p.end(); err != nil || len(names) == 0 {
		return t.Latest(), err
	}
	return t.DropColumns(ctx, names...)
}

// changeColumn is ALTER COLUMN, and Hive's CHANGE COLUMN, which says the name and type again.
func changeColumn(ctx context.Context, p *parser, t *deltalake.Table) (*deltalake.Snapshot, error) {
	name, err := topColumn(p)
	if err != nil {
		return nil, err
	}
	var c deltalake.ColumnChange
	if p.peek().named() && strings.EqualFold(p.peek().text, name) {
		p.take()
		if c.Type, err = typeOf(p); err != nil {
			return nil, err
		}
	}
	for err == nil && p.peek().kind != end {
		switch {
		case p.is("type"), p.is("set data type"):
			c.Type, err = typeOf(p)
		case p.is("comment"):
			said := p.value(p.take(), text)
			if said.kind != text {
				return nil, p.amiss("a comment in quotes")
			}
			c.Comment = &said.text
		case p.is("drop not null"):
			c.Nullable = true
		case p.is("set not null"):
			return nil, fmt.Errorf("rows that are there may lack %[1]s: ADD CONSTRAINT has_%[1]s CHECK (%[1]s IS NOT NULL) looks at them, and at new ones", name)
		case p.is("set default"), p.is("drop default"):
			return nil, errors.New("columns have no defaults here: name the value in INSERT, or GENERATED ALWAYS AS in CREATE TABLE")
		case p.is("sync identity"):
			if err = p.end(); err == nil {
				return t.SyncIdentity(ctx, name)
			}
		case p.is("first"):
			c.First = true
		case p.is("after"):
			c.After, err = topColumn(p)
		default:
			err = p.fault("TYPE, COMMENT, DROP NOT NULL, FIRST, AFTER or SYNC IDENTITY")
		}
	}
	if err != nil {
		return nil, err
	}
	return t.ChangeColumn(ctx, name, c)
}

// typeOf reads a type.
func typeOf(p *parser) (*deltalake.Type, error) {
	s, err := deltalake.ParseColumns("c " + p.until("comment", "first", "after", "set", "drop"))
	if err != nil {
		return nil, err
	}
	return s.Fields[0].Type, nil
}

func unsetProperties(ctx context.Context, p *parser, t *deltalake.Table) (*deltalake.Snapshot, error) {
	lenient := p.is("if exists")
	if err := p.need("("); err != nil {
		return nil, err
	}
	props := map[string]*string{}
	for {
		key, err := p.property()
		if err != nil {
			return nil, err
		}
		if _, ok := t.Latest().Metadata().Configuration[key]; ok {
			props[key] = nil
		} else if !lenient {
			return nil, fmt.Errorf("there is no property %s: UNSET TBLPROPERTIES IF EXISTS does not mind", key)
		}
		if p.is(")") {
			break
		}
		if err := p.need(","); err != nil {
			return nil, err
		}
	}
	if err := p.end(); err != nil || len(props) == 0 {
		return t.Latest(), err
	}
	return t.SetProperties(ctx, props)
}

// addConstraint is ADD CONSTRAINT name CHECK (condition).
func (s *Session) addConstraint(ctx context.Context, p *parser, t *deltalake.Table) (*deltalake.Snapshot, error) {
	name, err := p.name("the name of a constraint")
	if err != nil {
		return nil, err
	}
	if p.peek().is("primary") || p.peek().is("foreign") || p.peek().is("unique") {
		return nil, errors.New("a Delta table has no keys: MERGE INTO keeps rows single, and CHECK looks at each row")
	}
	if err := p.need("check"); err != nil {
		return nil, err
	}
	if next := p.toks[min(p.i+1, len(p.toks)-1)]; p.peek().is("(") && next.is(")") {
		p.take()
		return nil, p.fault("a condition")
	}
	condition, err := p.group()
	if err == nil {
		err = p.end()
	}
	if err != nil {
		return nil, err
	}
	text, params, err := s.deltaText(condition)
	if err != nil {
		return nil, err
	}
	if len(params) > 0 {
		return nil, errors.New("a constraint stays in the table, and parameters do not: write the value")
	}
	return t.AddConstraint(ctx, name, text)
}

// rename is RENAME TO: without a database the table stays in its own.
func (s *Session) rename(ctx context.Context, p *parser, path []string, out Output) error {
	to, err := p.path()
	if err == nil {
		err = p.end()
	}
	if err != nil {
		return err
	}
	if len(to) == 1 && !p.toks[p.i-2].is(".") {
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
