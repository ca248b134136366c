package taskcheck

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/regex"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/resolve"
)

// query checks a query, and returns its columns.
func (s *session) query(q *syntax.Query) *Table { return s.resolve(q, false) }

// resolve is query. With onlyNames, the query stands for a statement with other rules for types and ambiguous names.
func (s *session) resolve(q *syntax.Query, onlyNames bool) *Table {
	if s.grammar == syntax.Spark {
		if t, done := s.resolveTypes(q, onlyNames); done {
			return t
		}
	}
	return s.resolveNames(q)
}

// tableOf returns the table that an item of FROM reads.
func (s *session) tableOf(x syntax.Table) *Table {
	if name, ok := x.(*syntax.TableName); ok && name.AsOf == nil {
		return s.find(name.Name)
	}
	return nil
}

var errUntyped = errors.New("the types of a table are not known")

// resolveTypes resolves a query as its task will. It is not done if that needs more than the project knows.
func (s *session) resolveTypes(q *syntax.Query, onlyNames bool) (_ *Table, done bool) {
	exact, python := true, s.python.All().Bind(nil, nil)
	o := resolve.Options{
		Scope:   dialect.Scope{Dialect: dialect.Spark, Settings: s.settings, Functions: python, Warn: func(string) {}},
		Routine: s.routines.Finder(python),
		Groups:  func() []string { return nil },
		Session: map[string]string{"current_database": "?", "current_schema": "?", "current_user": "?", "session_user": "?"},
	}
	o.Parameter = func(string) syntax.Expr {
		onlyNames = true // a mistake may come from the lack of its value
		return &syntax.Cast{X: new(syntax.Literal), Type: &syntax.Type{Name: "string"}}
	}
	o.Table = func(x syntax.Table) (*resolve.Table, error) {
		t := s.tableOf(x)
		if t == nil || slices.ContainsFunc(t.Columns, func(f column.Field) bool { return f.Type == nil }) {
			return nil, errUntyped
		}
		exact = exact && t.Exact
		return &resolve.Table{Columns: t.Columns}, nil
	}
	tree, err := resolve.Query(q, o)
	e, isMistake := errors.AsType[*syntax.Error](err)
	switch {
	case err == nil:
		return resultOf(tree, exact), true
	case !isMistake || s.variables != nil:
	case e.Code == expr.UnknownColumn && !implicitAt(q, e.Pos):
		s.report(exact, e.Pos, e.Message)
		return nil, true
	case e.Code == expr.UnknownFunction:
		s.unknownFunction(e)
	case e.Code != expr.UnknownColumn && !onlyNames:
		s.report(exact && e.Code != expr.Unsupported, e.Pos, e.Message)
		return nil, true
	}
	return nil, false
}

// unknownFunction reports a function that only the lake can have, with a warning if it looks like a typo.
func (s *session) unknownFunction(e *syntax.Error) {
	known := slices.Sorted(maps.Keys(s.routines))
	for _, f := range s.python.All() {
		known = append(known, f.Key())
	}
	if near := cmp.Or(dataflow.Nearest(e.Name, known), dialect.Scope{}.Misspelled(e.Name)); near != "" {
		s.add(Doubt, e.Pos, fmt.Sprintf("there is no function %s, unless the lake has it: did you mean %s?", e.Name, near))
	} else {
		s.cannotCheck(e.Pos, "unless the lake has it, %s", e.Message)
	}
}

// resolveNames follows only the names of a query.
func (s *session) resolveNames(q *syntax.Query) *Table {
	if n := s.hiddenNames(q); n != nil {
		s.cannotCheck(n.Pos().From, "only running it tells which names this part of the query defines")
		return nil
	}
	exact := true
	var unknown []*syntax.Error
	o := resolve.Options{DuckDB: s.grammar == syntax.DuckDB, Partial: func(*syntax.Raw, bool) {}}
	o.Unknown = func(x *syntax.Column, e *syntax.Error) {
		if !s.mayBeDefined(q, x) {
			unknown = append(unknown, e)
		}
	}
	o.Table = func(x syntax.Table) (*resolve.Table, error) {
		t := s.tableOf(x)
		if t == nil {
			what := "a file or a table function"
			if name, ok := x.(*syntax.TableName); ok {
				what = name.Name.String()
			}
			s.cannotCheck(x.Pos().From, "the columns of %s are not known", what)
			return &resolve.Table{Columns: []column.Field{{Name: resolve.OpenName}}}, nil
		}
		exact = exact && t.Exact
		return &resolve.Table{Columns: t.Columns}, nil
	}
	tree, err := resolve.Query(q, o)
	if err != nil {
		s.cannotCheck(q.From, "%v", err)
		return nil
	}
	for _, e := range unknown {
		s.report(exact, e.Pos, e.Message)
	}
	t := resultOf(tree, exact)
	if t == nil || unknown != nil {
		return nil
	}
	for i := range t.Columns {
		t.Columns[i].Type = nil
	}
	return t
}

func resultOf(tree *resolve.Select, exact bool) *Table {
	t := &Table{Exact: exact}
	for _, c := range tree.Items {
		f := column.Col(c.Name, c.Type)
		switch {
		case c.Open:
			return nil
		case c.Type.IsVoid() || c.Type.IsInterval(): // a table stores another type
			f.Type = nil
		}
		t.Columns = append(t.Columns, f)
	}
	return t
}

// namingFunctions make columns or variables whose names are not written in the query.
var namingFunctions = []string{"unnest", "unlist", "columns", "window", "session_window", "identifier"}

// hiddenNames returns a part of a query that defines names which following names alone does not find, or nil.
func (s *session) hiddenNames(q *syntax.Query) (found syntax.Node) {
	syntax.Walk(q, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Raw, *syntax.Pivot, *syntax.Unpivot, *syntax.MatchRecognize:
			found = n
		case *syntax.TableFunc: // which has unknown columns
			return false
		case *syntax.Call:
			generates := s.grammar == syntax.Spark && dialect.Scope{}.KindOf(n.Name) == dialect.Generator
			if generates || column.ContainsFold(namingFunctions, n.Name[len(n.Name)-1].Name) {
				found = n
			}
		}
		return found == nil
	})
	return found
}

var (
	plainName = regex.Lazy(`^\pL[\pL\d_]*$`)
	// implicitName matches pseudo-columns, functions without parentheses, and the names that DuckDB makes up.
	implicitName = regex.Lazy(`(?i)^(rowid|filename|file_row_number|user|default|grouping__id|current_\w+|` +
		`col(umn)?\d+|\w+_\d+|unnamed_subquery\d*|valueslist)$`)
)

// mayBeImplicit reports whether a name can have a meaning although no table and no alias has it.
func mayBeImplicit(name string) bool {
	return !plainName().MatchString(name) || implicitName().MatchString(name)
}

// implicitAt is mayBeImplicit for the name at a position of a query.
func implicitAt(q *syntax.Query, pos int) (found bool) {
	syntax.Walk(q, func(n syntax.Node) bool {
		x, ok := n.(*syntax.Column)
		found = found || ok && x.From == pos && slices.ContainsFunc(x.Name.Parts(), mayBeImplicit)
		return !found
	})
	return found
}

// mayBeDefined reports whether a name that the resolver has not found can be valid all the same. DuckDB sees aliases
// in more places than the resolver does.
func (s *session) mayBeDefined(q *syntax.Query, x *syntax.Column) bool {
	found := slices.ContainsFunc(x.Name.Parts(), func(part string) bool {
		return mayBeImplicit(part) || column.ContainsFold(s.variables, part)
	})
	isIn := func(n syntax.Node) bool { return n.Pos().From <= x.From && x.From < n.Pos().To }
	syntax.Walk(q, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.SelectItem:
			found = found || !isIn(n.X) && strings.EqualFold(n.Alias.Name, x.Name[0].Name)
		case *syntax.TableFunc: // header = true
			found = found || isIn(n)
		case *syntax.Binary: // x -> 1
			found = found || n.Op == "->" && n.From <= x.From && isLambdaOf(n, x)
		case *syntax.Call: // timestampadd(DAY, ..)
			found = found || s.grammar == syntax.Spark && len(n.Args) == 3 && n.Args[0].Pos() == x.Span
		case *syntax.Query: // the ORDER BY of a UNION sees the names of all its parts
			_, isPlain := n.Body.(*syntax.Select)
			found = found || !isPlain && slices.ContainsFunc(n.OrderBy, func(o *syntax.Order) bool { return isIn(o.X) })
		}
		return !found
	})
	return found || len(x.Name) > 2
}

// isLambdaOf reports whether the left side of an arrow has a name.
func isLambdaOf(arrow *syntax.Binary, x *syntax.Column) (found bool) {
	syntax.Walk(arrow.Left, func(n syntax.Node) bool {
		p, ok := n.(*syntax.Column)
		found = found || ok && strings.EqualFold(p.Name[0].Name, x.Name[0].Name)
		return !found
	})
	return found
}
