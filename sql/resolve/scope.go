package resolve

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

// A scope resolves the names in the expressions of one clause.
//
// An expression is resolved in two steps. The scope rewrites it to syntax in which every name is pinned to a column,
// and in which aggregates, window functions and subqueries are such names too. Then bind gives that its meaning.
type scope struct {
	*resolver
	names names
	outer *scope
	depth int // the number of blocks around its clause

	block      *block       // nil outside of a SELECT's own clauses
	groups     *groups      // nil before GROUP BY
	timeWindow *groupWindow // nil until the rows have their windows
	aliases    []*item      // the visible items of the SELECT list

	itemsFirst   bool // the names of all items hide the columns of FROM, as in Spark's ORDER BY
	anyAlias     bool // a name that means nothing else may be the alias of any item
	allowsWindow bool // for functions with OVER
}

func (r *resolver) scope(columns names, outer *scope) *scope {
	return &scope{resolver: r, names: columns, outer: outer, depth: len(r.blocks)}
}

// value resolves an expression.
func (s *scope) value(x syntax.Expr) *Expr {
	if s.Partial != nil {
		return untyped(x, s.mentions(x)...)
	}
	return s.bind(x, s.pinNames(x))
}

// key resolves an expression by which rows are sorted or grouped.
func (s *scope) key(x syntax.Expr) *Expr {
	e := s.value(x)
	checkComparable(x, e.Type)
	return e
}

// conjuncts resolves a condition, which may be nil.
func (s *scope) conjuncts(x syntax.Expr) (all []*Conjunct) {
	for _, part := range splitAnd(x) {
		if s.Partial != nil {
			all = append(all, &Conjunct{Expr: s.value(part)})
		} else {
			all = append(all, s.bindConjunct(part, s.pinNames(part)))
		}
	}
	return all
}

// pinNames returns an expression with only pinned names.
func (s *scope) pinNames(x syntax.Expr) syntax.Expr { return syntax.Replace(x, s.replacement) }

// pinParts is pinNames for only the parts of a node.
func (s *scope) pinParts(x syntax.Expr) syntax.Expr {
	return syntax.Replace(x, func(n syntax.Node) syntax.Node {
		if n == syntax.Node(x) {
			return nil
		}
		return s.replacement(n)
	})
}

// replacement returns what stands for a part of an expression, or nil if only its own parts are to be replaced.
func (s *scope) replacement(n syntax.Node) syntax.Node {
	x, ok := n.(syntax.Expr)
	if !ok {
		return nil
	}
	if key := s.matchKey(x); key != nil {
		return key.pin(x)
	}
	switch x := x.(type) {
	case *syntax.Column:
		return s.column(x)
	case *syntax.Param:
		return s.parameter(x)
	case *syntax.Call:
		return s.call(x)
	case *syntax.In:
		if slices.ContainsFunc(x.List, isStar) {
			list := s.expandArguments(callOf(x, "in", x.List...)).Args
			return s.pinNames(&syntax.In{Span: x.Span, X: x.X, Not: x.Not, List: list})
		}
	}
	if c := s.subquery(x); c != nil {
		return c.pin(x)
	}
	if s.PadChars && isComparison(x) {
		return s.padChars(s.pinParts(x))
	}
	return nil
}

func (r *resolver) parameter(x *syntax.Param) syntax.Expr {
	var value syntax.Expr
	if r.Parameter != nil {
		value = r.Parameter(x.Name)
	}
	if value == nil {
		missing := mistake(x, expr.MissingParameter, "parameter :%s has no value here: write the value", x.Name)
		missing.Name = x.Name
		pass(missing)
	}
	return relocate(value, x)
}

// isBuiltin reports whether a call has one of some names, and no user's function has taken that name.
func (r *resolver) isBuiltin(x *syntax.Call, names ...string) bool {
	name := nameOf(x)
	return slices.Contains(names, name) && r.Scope.Functions[name] == nil && r.routine(x) == nil
}

func (s *scope) call(x *syntax.Call) syntax.Expr {
	if f := s.routine(x); f != nil {
		return s.callRoutine(x, f).pin(x)
	}
	if name := s.identifier(x); name != nil {
		return s.column(&syntax.Column{Span: x.Span, Name: name})
	}
	switch name := nameOf(x); {
	case isGroupWindow(x):
		return s.windowProperty(x)
	case name == "window_time" && len(x.Args) == 1:
		return s.windowTime(x.Args[0])
	case name == "current_watermark" && len(x.Args) == 1:
		of := s.value(x.Args[0])
		return s.newColumn(Column{Name: name, Type: of.Type, Nullable: true, Def: &CurrentWatermark{x, of}}).pin(x)
	case x.Args == nil && x.Over == nil && s.Session[name] != "":
		return stringOf(x, s.Session[name])
	case len(x.Args) == 1 && x.Over == nil && s.Groups != nil && s.isBuiltin(x, MembershipFunctions...):
		var groups []syntax.Expr
		for _, group := range s.Groups() {
			groups = append(groups, stringOf(x, group))
		}
		if groups == nil { // false, or null for null
			return s.pinParts(infix(x.Args[0], "<", stringOf(x, "")))
		}
		return s.pinParts(&syntax.In{Span: x.Span, X: x.Args[0], List: groups})
	case x.Args == nil && s.allowsWindow && s.isBuiltin(x, "monotonically_increasing_id"):
		return infix(s.rowNumber(x).pin(x), "-", literalOf(x, syntax.Number, "1"))
	case x.Over == nil && s.allowsWindow && s.Session != nil && s.Scope.HasSeed(x): // a job has no session
		return dialect.WithRowNumber(s.pinParts(x).(*syntax.Call), s.rowNumber(x).pin(x))
	case x.Over != nil:
		return s.over(x).pin(x)
	case s.isAggregate(x):
		return s.aggregate(x).pin(x)
	case s.isGenerator(x):
		unsupported(x, "%s must be a whole column of a SELECT: use it in FROM", x.Name)
	case s.groups != nil && !s.Scope.HasFunction(name):
		// In summ(price), the mistake is the name, and not that price is missing from GROUP BY.
		var pinned syntax.Expr
		err := s.try(func() { pinned = s.pinParts(s.expandArguments(x)) })
		if err != nil {
			s.bind(x, &syntax.Call{Span: x.Span, Name: x.Name}) // which reports the name
		}
		pass(err)
		return pinned
	}
	return s.pinParts(s.expandArguments(x))
}

// column resolves a name: to a column of FROM, else to an alias, else to a column of an outer query.
func (s *scope) column(x *syntax.Column) syntax.Expr {
	if it, fields := s.shadowingItem(x); it != nil {
		return s.itemColumn(x, it).pin(x, fields...)
	}
	at, c, fields := s.lookup(x)
	if at != nil && c == nil {
		return at.windowField(x)
	}
	var found syntax.Expr
	if at != nil {
		found = at.afterGrouping(x, *c, fields)
	}
	if found == nil || at != s && !s.Scope.Rules().OuterBeforeAlias {
		if it := s.aliased(s.aliases, x); it != nil && (at == nil || len(x.Name) == 1) {
			return s.itemColumn(x, it).pin(x, x.Name[1:]...)
		}
	}
	switch {
	case found != nil:
		return found
	case at == nil:
		if value := s.nonColumn(x); value != nil {
			return value
		}
	}
	if s.anyAlias {
		if it := s.aliased(s.block.items, x); it != nil && !it.resolving {
			return s.itemColumn(x, it).pin(x, x.Name[1:]...)
		}
	}
	if at != nil {
		invalid(x, "%s is not in GROUP BY: add it there, or put it into an aggregate function", x.Name)
	}
	pass(s.unknownColumn(x))
	return nil
}

// lookup returns the innermost scope that has a name, or nil. The column is nil if the name is that of a time window.
func (s *scope) lookup(x *syntax.Column) (*scope, *named, []syntax.Ident) {
	for at := s; at != nil; at = at.outer {
		if at.namesWindow(x) {
			return at, nil, nil
		}
		if c, fields := at.find(x); c != nil {
			for c.depth < at.depth && at.outer != nil && s.pinned(x) != nil { // the column of an outer query's star
				at = at.outer
			}
			return at, c, fields
		}
	}
	return nil, nil, nil
}

// aliased returns the item whose alias is the first part of a name, or nil.
func (r *resolver) aliased(items []*item, x *syntax.Column) (found *item) {
	for _, it := range items {
		if !it.aliased || !strings.EqualFold(it.name, x.Name[0].Name) || r.pinned(x) != nil {
			continue
		}
		if found != nil && r.Partial == nil {
			fail(x, Ambiguous, "two columns of the SELECT list are named %s: rename one", it.name)
		}
		found = it
	}
	return found
}

// isBareFunction reports whether a name is that of a function that is called without parentheses.
func isBareFunction(x *syntax.Column) bool {
	return !x.Name[0].Quoted && column.ContainsFold([]string{
		"current_date", "current_timestamp", "localtimestamp", "current_time", "localtime", "current_user", "session_user",
	}, x.Name.String())
}

// nonColumn returns the function or the variable that a name stands for, or nil.
func (s *scope) nonColumn(x *syntax.Column) syntax.Expr {
	switch {
	case isBareFunction(x):
		return s.call(&syntax.Call{Span: x.Span, Name: x.Name})
	case !x.Name[0].Quoted && strings.EqualFold(x.Name.String(), "user") && s.Session["current_user"] != "" &&
		(s.Variable == nil || s.Variable(x.Name) == nil):
		return stringOf(x, s.Session["current_user"])
	case s.groups != nil && strings.EqualFold(x.Name.String(), "grouping__id"):
		return s.call(callOf(x, "grouping_id"))
	}
	for n := len(x.Name); n > 0 && s.Variable != nil; n-- {
		if value := s.Variable(x.Name[:n]); value != nil {
			for _, field := range x.Name[n:] {
				value = &syntax.Field{X: value, Name: field}
			}
			return relocate(value, x)
		}
	}
	return nil
}

func (s *scope) unknownColumn(x *syntax.Column) *syntax.Error {
	var known []string
	for _, c := range s.names {
		if len(x.Name) > 1 && c.table != nil {
			c.name = c.table[len(c.table)-1] + "." + c.name
		}
		if !slices.Contains(known, c.name) {
			known = append(known, c.name)
		}
	}
	advice := ", only " + strings.Join(known, ", ")
	if near := dataflow.Nearest(x.Name.String(), known); near != "" {
		advice = ": did you mean " + near + "?"
	} else if known == nil {
		advice = ", because there is no table"
	}
	return mistake(x, expr.UnknownColumn, "there is no column %s here%.300s", x.Name, advice)
}
