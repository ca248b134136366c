package streaming

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// A namespace gives the names of a file the database of the last USE.
type namespace struct {
	database  syntax.Name // nil for the default one
	flink     bool
	temporary []string // in Spark's dialect, these are in no database
}

func isUse(s syntax.Statement) bool {
	switch s.(type) {
	case *syntax.Use, *syntax.UseCatalog:
		return true
	}
	return false
}

// Qualify applies the USE statements of a file to the names of tables in its other statements, and returns those. So
// the definition of a view stands alone. In a file without USE, names stay as they are written.
func Qualify(statements []syntax.Statement, d syntax.Dialect) (qualified []syntax.Statement) {
	if !slices.ContainsFunc(statements, isUse) {
		return statements
	}
	ns := namespace{flink: d == syntax.Flink}
	for _, s := range statements {
		switch s := s.(type) {
		case *syntax.UseCatalog: // only the default catalog is parsed
			ns.database = nil
		case *syntax.Use:
			ns.database = syntax.Name{s.Database}
		default:
			copied := syntax.Rewrite(s, func(n syntax.Node) syntax.Node { return n })
			ns.apply(copied, nil)
			qualified = append(qualified, copied)
		}
	}
	return qualified
}

// apply changes the names in a tree, in which some common table expressions are visible.
func (ns *namespace) apply(tree syntax.Node, ctes []string) {
	var with *syntax.With
	switch n := tree.(type) {
	case *syntax.Query:
		with = n.With
	case *syntax.Insert:
		with = n.With
	}
	for i := 0; with != nil && i < len(with.CTEs); i++ {
		visible := ctes
		ctes = append(slices.Clip(ctes), with.CTEs[i].Name.Name)
		if with.Recursive {
			visible = ctes
		}
		ns.apply(with.CTEs[i].Query, visible)
	}
	syntax.Walk(tree, func(child syntax.Node) bool {
		if _, isWith := child.(*syntax.With); child != tree && !isWith {
			ns.apply(child, ctes)
		}
		return child == tree
	})
	switch n := tree.(type) {
	case *syntax.TableName:
		resolved := ns.resolve(n.Name) // without its default database, it could become the name of one of ctes
		if !column.ContainsFold(ctes, n.Name.String()) && !column.ContainsFold(ctes, resolved.String()) {
			n.Name = resolved
		}
	case *syntax.Insert:
		n.Table = ns.resolve(n.Table)
	case *syntax.DeclareTable:
		n.Like, n.Table = ns.resolve(n.Like), ns.define(n.Table, n.Temporary)
	case *syntax.CreateTable:
		n.Like, n.Table = ns.resolve(n.Like), ns.resolve(n.Table)
	case *syntax.CreateView:
		n.View = ns.define(n.View, n.Temporary)
	case *syntax.CreateMaterialized:
		n.View = ns.resolve(n.View)
	case *syntax.CreateIndex:
		n.Table = ns.resolve(n.Table)
	case *syntax.CreateFlow:
		n.Target = ns.resolve(n.Target)
	case *syntax.Drop:
		n.Name = ns.resolve(n.Name)
	}
}

func (ns *namespace) define(name syntax.Name, temporary bool) syntax.Name {
	if temporary && !ns.flink {
		ns.temporary = append(ns.temporary, name.String())
	}
	return ns.resolve(name)
}

func (ns *namespace) resolve(name syntax.Name) syntax.Name {
	switch {
	case len(name) == 1 && !column.ContainsFold(ns.temporary, name[0].Name):
		at := name[0].Span
		name = slices.Concat(ns.database, name)
		name[0].Span = at
	case len(name) == 3 && strings.EqualFold(name[0].Name, syntax.FlinkCatalog):
		name = name[1:]
	}
	if len(name) == 2 && column.ContainsFold([]string{"default", "default_database"}, name[0].Name) {
		return name[1:]
	}
	return name
}

// objectNamed returns the object that the file has under a name, with or without Flink's default catalog and database.
func (c *compiler) objectNamed(name syntax.Name) *object {
	key := strings.ToLower(name.String())
	short := strings.TrimPrefix(strings.TrimPrefix(key, syntax.FlinkCatalog+"."), "default_database.")
	return cmp.Or(c.objects[key], c.objects[short])
}

// drop makes the file forget a declared table or a temporary view. It never drops stored data.
func (c *compiler) drop(s *syntax.Drop) {
	key := strings.ToLower(s.Name.String())
	o := c.objects[key]
	switch isTable := strings.HasSuffix(s.Kind, "TABLE") || strings.HasSuffix(s.Kind, "VIEW"); {
	case o == nil && s.IfExists && isTable:
		c.drops = append(c.drops, s)
		return
	case o == nil, o.stored(), !isTable:
		c.refuse(s, "a job never drops stored data: write DROP %s IF EXISTS before the definition of a table or a view, "+
			"or run the statement with weir sql", s.Kind)
	}
	for _, reader := range c.defined {
		if c.objects[strings.ToLower(reader.name)] == reader && slices.Contains(reader.reads, o) {
			c.refuse(s, "the view %s reads %s: drop that first, or remove this statement", reader.name, o.name)
		}
	}
	delete(c.objects, key)
}

// stored reports whether the object is a table or a materialized view in the lake.
func (o *object) stored() bool {
	_, materialized := o.statement.(*syntax.CreateMaterialized)
	return materialized || o.statement == nil
}

// warnOfDrops warns of each DROP IF EXISTS that could be expected to delete rows.
func (c *compiler) warnOfDrops() {
	for _, s := range c.drops {
		if o := c.objects[strings.ToLower(s.Name.String())]; o == nil || o.stored() {
			c.warn(s, "this DROP is ignored, because a job never drops stored data: if the lake has %s, it stays", s.Name)
		}
	}
}
