package ducksql

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// A named is a column as a query sees it.
type named struct {
	value
	table     []string // the qualifier, of which the last parts suffice
	name      string
	qualified bool // only a qualified name or star finds it, as after USING
}

func (c named) within(table []string) bool {
	skipped := len(c.table) - len(table)
	return skipped >= 0 && (len(table) > 0 || !c.qualified) && slices.EqualFunc(c.table[skipped:], table, strings.EqualFold)
}

// A relation is a printed item of FROM.
type relation struct {
	from    string // empty for the one row of a SELECT without FROM
	columns []named
	joined  bool // from needs parentheses on the right of a join
	ranked  bool // see selection
}

// A scope resolves the names of the expressions of one clause.
type scope struct {
	*printer
	relation
	outer *scope

	block  *block // nil outside of a SELECT's own clauses
	groups *groups
	items  []*item // whose aliases are visible

	aliasesFirst bool      // they hide the columns of FROM, as in ORDER BY
	windows      bool      // window functions are allowed
	guards       *[]string // gets the conditions for Replay.SkipBadRows; may be nil
	reads        int       // how often a name was found here
}

func (p *printer) scope(r relation, outer *scope) *scope {
	return &scope{printer: p, relation: r, outer: outer}
}

// find returns the column that the first parts of a name stand for, and the fields that follow.
func (s *scope) find(x *syntax.Column) (found *named, fields []syntax.Ident) {
	if s.block != nil && s.block.starred[x] != nil {
		return s.block.starred[x], x.Name[1:]
	}
	parts := x.Name.Parts()
	for n := len(parts); n > 0; n-- {
		for i, c := range s.columns {
			if !strings.EqualFold(c.name, parts[n-1]) || !c.within(parts[:n-1]) {
				continue
			}
			if found != nil {
				s.invalid(x, "several columns are named %s: put the name of its table before it", x.Name[:n])
			}
			found = &s.columns[i]
		}
		if found != nil {
			return found, x.Name[n:]
		}
	}
	return nil, nil
}

// aliased returns the visible item that a name stands for, or nil.
func (s *scope) aliased(x *syntax.Column) (found *item) {
	for _, it := range s.items {
		if it.aliased && len(x.Name) == 1 && strings.EqualFold(it.name, x.Name[0].Name) {
			if found != nil {
				s.invalid(x, "several columns of the SELECT list are named %s: rename one", it.name)
			}
			found = it
		}
	}
	return found
}

// column resolves a name: to a column of FROM, else to an alias, else to a column of an outer query.
func (s *scope) column(in *inputs, x *syntax.Column) syntax.Expr {
	if s.aliasesFirst {
		if it := s.aliased(x); it != nil {
			return in.ref(x, it.name, s.repeat(x, it))
		}
	}
	for at := s; at != nil; at = at.outer {
		c, fields := at.find(x)
		if c != nil {
			if v, ok := at.groups.grouped(c.value); ok {
				at.reads++
				return in.ref(x, c.name, v, fields...)
			}
			for n := len(x.Name); n > len(x.Name)-len(fields); n-- { // the key may be a field of the column
				if v, ok := at.groups.key(&syntax.Column{Span: x.Span, Name: x.Name[:n]}); ok {
					at.reads++
					return in.ref(x, x.Name[n-1].Name, v, x.Name[n:]...)
				}
			}
		}
		if it := at.aliased(x); it != nil && at == s {
			return in.ref(x, it.name, s.repeat(x, it))
		}
		if c != nil {
			s.invalid(x, "%s is not in GROUP BY: add it there, or put it into an aggregate function", x.Name)
		}
	}
	if it := s.aliased(&syntax.Column{Span: x.Span, Name: x.Name[:1]}); it != nil {
		return in.ref(x, it.name, s.repeat(x, it), x.Name[1:]...)
	}
	if word := x.Name[0]; len(x.Name) == 1 && !word.Quoted && column.ContainsFold(bareFunctions, word.Name) {
		return s.resolve(in, &syntax.Call{Span: x.Span, Name: x.Name}, nil)
	}
	if s.Variable != nil && s.Variable(x.Name) != nil {
		return s.Variable(x.Name)
	}
	var names []string
	for _, c := range s.columns {
		names = append(names, c.name)
	}
	cure := "check the tables in FROM"
	if near := dataflow.Nearest(x.Name[len(x.Name)-1].Name, names); near != "" {
		cure = "did you mean " + near + "?"
	}
	s.stop(expr.UnknownColumn, x, "there is no column %s here: %s", []any{x.Name, cure})
	return nil
}

// bareFunctions are called without parentheses.
var bareFunctions = []string{"current_date", "current_timestamp", "localtimestamp", "current_time", "localtime", "current_user", "session_user"}

// repeat returns the value of an item for another place than its own.
func (s *scope) repeat(at syntax.Node, it *item) value {
	v := s.block.valueOf(it, s)
	if v.has(isRandom) {
		s.unsupported(at, "%s is random, and would be drawn again here: compute it in a subquery", it.name)
	}
	return v
}

// resolve returns syntax that reads only inputs. It does not look at the node root, only at its parts.
func (s *scope) resolve(in *inputs, x syntax.Expr, root syntax.Node) syntax.Expr {
	return syntax.Replace(x, func(n syntax.Node) syntax.Node {
		x, ok := n.(syntax.Expr)
		if !ok || n == root {
			return nil
		}
		if name, ok := x.(*syntax.Column); ok {
			return s.column(in, name)
		}
		if param, ok := x.(*syntax.Param); ok {
			s.stop(expr.MissingParameter, x, "parameter :%s has no value here: write the value", []any{param.Name})
		}
		if v, ok := s.computed(x); ok {
			return in.ref(x, syntax.Print(x, syntax.Spark), v)
		}
		if padded := s.padded(x); padded != nil {
			return s.resolve(in, padded, nil)
		}
		if call, ok := x.(*syntax.Call); ok {
			if full := s.spelledOut(call); full != nil {
				return s.resolve(in, full, full)
			}
		}
		return nil
	})
}

// computed returns the value of what no scalar expression computes: a group's key, an aggregate, a window function or
// a subquery.
func (s *scope) computed(x syntax.Expr) (value, bool) {
	if v, ok := s.groups.key(x); ok {
		return v, true
	}
	call, ok := x.(*syntax.Call)
	switch {
	case !ok:
		return s.subquery(x)
	case s.routine(call) != nil:
		return s.callRoutine(call, false), true
	case isGroupWindow(call):
		return s.windowProperty(call), true
	case nameOf(call) == "window_time" && len(call.Args) == 1:
		return s.lastInstant(call, s.value(call.Args[0]), 1), true
	case call.Args == nil && call.Over == nil && s.Session[nameOf(call)] != "":
		return literal(column.TextOf(s.Session[nameOf(call)]), varchar)
	case nameOf(call) == "monotonically_increasing_id" && call.Args == nil && s.windows:
		s.block.overs++
		return value{text: "(row_number() OVER () - 1)", typ: long, traits: readsRows}, true
	case call.Over != nil && !s.windows:
		s.invalid(x, "a window function is not allowed here: compute it in the SELECT list of a subquery")
	case call.Over != nil:
		return s.over(call), true
	case s.isAggregate(call) && s.groups == nil:
		s.invalid(x, "the aggregate function %s is not allowed here: use it in the SELECT list or in HAVING", call.Name)
	case s.isAggregate(call):
		return s.groups.aggregate(s, call), true
	case isGenerator(call):
		s.unsupported(x, "%s must be a whole column of a SELECT: use it in FROM", call.Name)
	}
	return value{}, false
}

// value prints an expression.
func (s *scope) value(x syntax.Expr) value {
	in := s.inputs()
	return s.finish(x, in, in.parse(s.resolve(in, x, nil)))
}

// finish prints an expression over inputs.
func (s *scope) finish(at syntax.Node, in *inputs, e *expr.Expr) value {
	e = in.bind(at, e)
	v := in.print(e, 0)
	if s.Replay.SkipBadRows && v.has(fails|overflows) && e.Op != "col" {
		var succeeds value
		v, succeeds = in.tolerant(e)
		if s.guards != nil {
			*s.guards = append(*s.guards, succeeds.text)
		}
	}
	s.count(at, v.text)
	return v
}

// constant returns the value of an expression without columns.
func (p *printer) constant(x syntax.Expr) value {
	v := p.scope(relation{}, nil).value(x)
	if v.constant == nil {
		p.invalid(x, "a constant is needed here")
	}
	return v
}

// A conjunct is one operand of the ANDs of a condition.
type conjunct struct {
	value
	x syntax.Expr
}

func (s *scope) conjuncts(x syntax.Expr) (all []conjunct) {
	for todo := []syntax.Expr{x}; x != nil && len(todo) > 0; {
		next := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		if and, ok := next.(*syntax.Binary); ok && and.Op == "AND" {
			todo = append(todo, and.Right, and.Left)
			continue
		}
		v := s.value(next)
		if v.typ.IsVariant() {
			v = s.apply(next, func(x []*expr.Expr) *expr.Expr { return plan.Apply("and", x[0], plan.Bool(true)) }, v)
		}
		if v.typ.Kind != column.KindBoolean {
			s.invalid(next, "a condition is needed here, and this is a %s: compare it with a value", v.typ)
		}
		all = append(all, conjunct{v, next})
	}
	return all
}

// filter prints the conjuncts of WHERE, ON or HAVING, which DuckDB may reorder and use as the keys of joins. Those
// that can fail are computed only for rows that pass the conjuncts before them.
func filter(all []conjunct) (texts []string) {
	var ordered []string
	guarded := 0
	for _, c := range all {
		movable := c.has(hasSubquery | isRandom)
		if !movable {
			ordered = append(ordered, "WHEN "+c.text+" IS NOT TRUE THEN false")
		}
		if movable || !c.has(fails) || len(ordered) == 1 || mayJoin(c.x) {
			texts = append(texts, c.text)
		} else {
			guarded = len(ordered)
		}
	}
	if guarded > 0 {
		texts = append(texts, "CASE "+strings.Join(ordered[:guarded], " ")+" ELSE true END")
	}
	return texts
}

// mayJoin reports whether a condition equates two expressions over columns.
func mayJoin(x syntax.Expr) bool {
	equality, ok := x.(*syntax.Binary)
	isColumn := func(n syntax.Node) bool { _, ok := n.(*syntax.Column); return ok }
	return ok && equality.Op == "=" && contains(equality.Left, isColumn) && contains(equality.Right, isColumn)
}

// contains reports whether a node or one within it matches. It does not look into subqueries.
func contains(n syntax.Node, match func(syntax.Node) bool) (found bool) {
	syntax.Walk(n, func(n syntax.Node) bool {
		_, isQuery := n.(*syntax.Query)
		found = found || match(n)
		return !found && !isQuery
	})
	return found
}
