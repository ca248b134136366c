package pipeline

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

const defaultSchema = "default"

func key(name syntax.Name) string { return strings.ToLower(name.String()) }

// defined returns the name that a statement defines, or nil.
func defined(statement syntax.Statement) syntax.Name {
	switch s := statement.(type) {
	case *syntax.CreateMaterialized:
		return s.View
	case *syntax.CreateView:
		return s.View
	case *syntax.DeclareTable:
		return s.Table
	case *syntax.CreateTable:
		return s.Table
	}
	return nil
}

// Tables returns the names of tables and views in a tree, without those of common table expressions.
func Tables(tree syntax.Node) (all []*syntax.TableName) {
	walkTables(tree, nil, func(t *syntax.TableName, _ []string) { all = append(all, t) })
	return all
}

// walkTables visits the result of Tables, each with the common table expressions that are visible there.
func walkTables(tree syntax.Node, ctes []string, visit func(t *syntax.TableName, ctes []string)) {
	syntax.Walk(tree, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Query:
			if syntax.Node(n) != tree { // its WITH ends with it
				walkTables(n, slices.Clip(ctes), visit)
				return false
			}
		case *syntax.With:
			for _, cte := range n.CTEs {
				before := ctes
				ctes = append(slices.Clip(ctes), strings.ToLower(cte.Name.Name))
				if n.Recursive {
					before = ctes
				}
				walkTables(cte.Query, before, visit)
			}
			return false
		case *syntax.TableName:
			if !slices.Contains(ctes, key(n.Name)) && !IsSource(n) {
				visit(n, ctes)
			}
		}
		return true
	})
}

// short returns a name without LIVE or its catalog.
func short(name syntax.Name) syntax.Name {
	if len(name) == 3 || len(name) == 2 && strings.EqualFold(name[0].Name, "live") {
		return name[1:]
	}
	return name
}

// needsShortNames reports whether some statements read a table that exists only under its short name.
func needsShortNames(statements []syntax.Statement, exists func(name string) bool) bool {
	if slices.ContainsFunc(statements, isScheduled) { // its inputs need not exist yet
		return false
	}
	for _, reader := range statements {
		known := func(name syntax.Name) bool {
			defines := func(s syntax.Statement) bool { return s != reader && key(defined(s)) == key(name) }
			return slices.ContainsFunc(statements, defines) || exists(name.String())
		}
		for _, t := range Tables(reader) {
			rest := short(t.Name)
			if len(rest) < len(t.Name) && key(t.Name[:1]) != "default_catalog" && !known(t.Name) && known(rest) {
				return true
			}
		}
	}
	return false
}

// resolveNames gives each table its name in the lake, and removes the USE statements. schema holds until the first.
//
//	USE SCHEMA silver; .. FROM LIVE.a, b, main.gold.c   =>   .. FROM silver.a, silver.b, gold.c
func (s *Script) resolveNames(schema string) {
	local := map[string]bool{} // the names that are in no schema
	for _, statement := range s.Statements {
		if view, ok := statement.(*syntax.CreateView); ok && view.Temporary || usesConnectors(statement) {
			local[key(defined(statement))] = true
		}
	}
	resolve := func(name *syntax.Name) {
		if local[key(*name)] {
			return
		}
		s.checkCatalog(*name)
		rest := short(*name)
		if at := rest[0].From; len(rest) == 1 && !local[key(rest)] {
			rest = syntax.Name{{Span: syntax.Span{From: at, To: at}, Name: schema}, rest[0]}
		}
		if len(rest) == 2 && key(rest[:1]) == defaultSchema {
			rest = rest[1:]
		}
		*name = rest
	}
	s.Statements = slices.DeleteFunc(s.Statements, func(statement syntax.Statement) bool {
		switch use := statement.(type) {
		case *syntax.UseCatalog:
			schema = defaultSchema
			return true
		case *syntax.Use:
			schema = use.Database.Name
			return true
		}
		s.schemas[statement.Pos().From] = schema
		s.renameTables(statement, resolve)
		return false
	})
}

// renameTables calls resolve for each name of a table or a view in a statement.
func (s *Script) renameTables(statement syntax.Statement, resolve func(*syntax.Name)) {
	written := map[string]bool{}
	walkTables(statement, nil, func(t *syntax.TableName, ctes []string) {
		written[key(t.Name)] = true
		resolve(&t.Name)
		if slices.Contains(ctes, key(t.Name)) {
			s.Errors = append(s.Errors, errorAt(t.From, syntax.Duplicate,
				"a common table expression has the name of the table %s: rename it", t.Name))
		}
	})
	syntax.Walk(statement, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.CreateMaterialized:
			resolve(&n.View)
		case *syntax.CreateView:
			resolve(&n.View)
		case *syntax.CreateFlow:
			resolve(&n.Target)
		case *syntax.Insert:
			resolve(&n.Table)
		case *syntax.Drop:
			resolve(&n.Name)
		case *syntax.Call:
			n.Name = short(n.Name)
		case *syntax.Star:
			if written[key(n.Table)] {
				resolve(&n.Table)
			}
		case *syntax.Column: // LIVE.t.c
			for parts := 2; parts < len(n.Name); parts++ {
				if table := n.Name[:parts]; written[key(table)] {
					resolve(&table)
					n.Name = slices.Concat(table, n.Name[parts:])
					break
				}
			}
		}
		return true
	})
}

// checkCatalog refuses two names that differ only in their catalogs.
func (s *Script) checkCatalog(name syntax.Name) {
	if len(name) != 3 {
		return
	}
	catalog, rest := key(name[:1]), key(name[1:])
	if other := s.catalogs[rest]; other != "" && other != catalog {
		s.Errors = append(s.Errors, errorAt(name[0].From, syntax.Duplicate,
			"%s and %s.%s are one table, because a lake has no catalogs: rename one", name, other, rest))
	}
	s.catalogs[rest] = catalog
}
