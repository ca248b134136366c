package lineage

import (
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/resolve"
)

// query returns the columns of a query, and makes all tables that it reads inputs of the statement.
func (s *session) query(q *syntax.Query) relation { return s.queryOver(q, s.table) }

// queryOver is query with a function that finds the tables.
func (s *session) queryOver(q *syntax.Query, table func(syntax.Table) (relation, bool)) (r relation) {
	o := resolve.Options{DuckDB: s.grammar == syntax.DuckDB, Routine: s.routines.Finder(nil)}
	o.Partial = func(x *syntax.Raw, isQuery bool) {
		if isQuery || mayRead(x.Text) {
			s.cannotParse(x.Err)
		}
	}
	o.Table = func(x syntax.Table) (t *resolve.Table, _ error) {
		if columns, ok := table(x); ok {
			t = &resolve.Table{Handle: columns}
			for _, f := range columns {
				t.Columns = append(t.Columns, column.Field{Name: f.name})
			}
		}
		return t, nil
	}
	var used resolve.Column // stands for all that the query needs
	if s.find != nil {
		isNamed := namedIn(q)
		o.Mention = func(x *syntax.Column, columns ...*resolve.Column) {
			if isNamed[x] {
				used.From = append(used.From, columns...)
			}
		}
	}
	tree, err := resolve.Query(q, o)
	if err != nil {
		s.cannotFollow(err.Error())
		return relation{{name: AnyColumn}}
	}
	for _, c := range tree.Items {
		r = append(r, field{name: c.Name, from: originsOf(c), copied: isCopy(c, map[*resolve.Column]bool{})})
	}
	if s.find != nil {
		s.used = union(s.used, originsOf(&used), r.origins(), columnOf("", slices.Collect(maps.Keys(s.inputs))...))
	}
	return r
}

// originsOf follows a column to those of the tables that it is made of.
func originsOf(c *resolve.Column) origins {
	type step struct {
		*resolve.Column
		member string // the one that is meant among columns with unknown names
	}
	var all []origins
	seen := map[step]bool{}
	for todo := []step{{c, AnyColumn}}; len(todo) > 0; todo = todo[1:] {
		at := todo[0]
		if seen[at] {
			continue
		}
		seen[at] = true
		if _, ok := at.Def.(*resolve.Member); ok {
			at.member = at.Name
		}
		if scan := at.Scan; scan != nil {
			all = append(all, scan.Handle.(relation)[slices.Index(scan.Columns, at.Column)].from.member(at.member))
		}
		for _, from := range at.From {
			todo = append(todo, step{from, at.member})
		}
	}
	return union(all...)
}

// isCopy reports whether a column is sure to have the unchanged values of its origins. known has the results so far.
func isCopy(c *resolve.Column, known map[*resolve.Column]bool) bool {
	if result, ok := known[c]; ok {
		return result
	}
	known[c] = false // in a recursive query
	if scan := c.Scan; scan != nil {
		known[c] = scan.Handle.(relation)[slices.Index(scan.Columns, c)].copied
		return known[c]
	}
	name := c.Name // which its origins must have, unlike the struct of a field
	switch def := c.Def.(type) {
	case nil:
	case *resolve.Member:
		name = AnyColumn
	case *resolve.Expr:
		x, ok := def.Syntax.(*syntax.Column)
		if !ok {
			return false
		}
		name = x.Name[len(x.Name)-1].Name
	default:
		return false
	}
	known[c] = len(c.From) > 0 && !slices.ContainsFunc(c.From, func(from *resolve.Column) bool {
		return !strings.EqualFold(from.Name, name) || !isCopy(from, known)
	})
	return known[c]
}

// A scope has the tables that the expressions of a statement read.
type scope struct {
	with *syntax.With
	from []syntax.Table
}

// selecting returns the query of one expression, which may be nil.
func (sc scope) selecting(x syntax.Expr) *syntax.Query {
	body := &syntax.Select{From: sc.from}
	if x != nil {
		body.Items = []*syntax.SelectItem{{X: x}}
	}
	return &syntax.Query{With: sc.with, Body: body}
}

// value returns the origins of an expression, which may be nil.
func (s *session) value(x syntax.Expr, sc scope) origins { return s.query(sc.selecting(x)).origins() }

// assign returns the column that gets the value of an expression at a path.
func (s *session) assign(path []string, x syntax.Expr, sc scope) field {
	r := s.query(sc.selecting(x))
	return field{name: path[0], from: r.origins(), copied: len(path) == 1 && len(r) == 1 && r[0].copied}
}

// valueOver is value for an expression over some columns.
func (s *session) valueOver(x syntax.Expr, columns relation) origins {
	q := scope{from: []syntax.Table{new(syntax.TableFile)}}.selecting(x)
	return s.queryOver(q, func(syntax.Table) (relation, bool) { return columns, true }).origins()
}

// table returns the columns of a table, a file, or a table function that reads a dataset.
func (s *session) table(x syntax.Table) (_ relation, ok bool) {
	switch x := x.(type) {
	case *syntax.TableName:
		return s.read(x.Name), true
	case *syntax.TableFile:
		return s.readDatasets(nil, named(FilesDataset, x.Path, "")), true
	case *syntax.TableFunc:
		switch name := strings.ToLower(x.Call.Name.String()); {
		case name == "read_kafka":
			return s.readKafka(x.Call), true
		case name == "table_changes" || name == "table_changes_by_path":
			return s.readChanges(x.Call, name != "table_changes"), true
		case len(x.Call.Name) > 1:
			s.cannotFollow("the query in the function " + name + " is not followed")
		case name == "query" || name == "query_table":
			s.cannotFollow("the function " + name + " takes its tables from a text")
		}
	}
	return nil, false
}

var topicColumns = []string{"key", "value", "partition", "offset", "timestamp", "headers"}

func (s *session) readKafka(call *syntax.Call) relation {
	texts := map[string]string{}
	for _, x := range call.Args {
		name := "topic"
		if arg, ok := x.(*syntax.NamedArg); ok {
			name, x = strings.ToLower(arg.Name.Name), arg.Value
		}
		text, ok := x.(*syntax.Literal)
		if !ok {
			s.cannotFollow("the " + name + " of read_kafka is computed")
			return relation{{name: AnyColumn}}
		}
		texts[name] = text.Value
	}
	return s.readDatasets(topicColumns, named(api.TopicDataset, texts["topic"], texts["connection"]))
}
