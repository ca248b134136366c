package streaming

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// lateralJoin binds a join whose right side reads columns of the left. It returns nil for any other.
func (b *binder) lateralJoin(left *relation, x *syntax.Join, kind plan.JoinKind, outer *block) *relation {
	function, _ := x.Right.(*syntax.TableFunc)
	derived, _ := x.Right.(*syntax.DerivedTable)
	if (function == nil || !isGenerator(function.Call)) && (derived == nil || !derived.Lateral) {
		return nil
	}
	if kind > plan.LeftJoin || x.Using != nil || x.Method != "" {
		b.refuse(x.Right, "a lateral join must be a CROSS, INNER or LEFT JOIN, without USING")
	}
	if on, ok := x.On.(*syntax.Literal); kind == plan.LeftJoin && x.On != nil && (!ok || on.Value != "TRUE") {
		b.refuse(x.On, "a lateral LEFT JOIN takes only ON TRUE: move the condition into its right side")
	}
	s := &block{binder: b, Select: &syntax.Select{Span: x.Span}, outer: outer, relation: *left}
	if function != nil {
		g := generatorOf(function)
		g.outer = kind == plan.LeftJoin
		s.relation = *b.generate(left, g, outer)
	} else {
		sub := s.subquery(derived.Query, false)
		s.columns = slices.Concat(s.columns, b.aliased(derived, s.attach(sub, kind), derived.Alias).columns)
	}
	if kind == plan.InnerJoin {
		s.filter(x.On)
	}
	return &s.relation
}

// A generator is a call of a function that makes a row of each element of an array or a map.
type generator struct {
	call       *syntax.Call
	alias      syntax.Alias
	outer      bool
	ordinality bool
}

func generatorOf(t *syntax.TableFunc) generator {
	return generator{call: t.Call, alias: t.Alias, ordinality: t.Ordinality}
}

func isGenerator(x *syntax.Call) bool {
	name := strings.TrimSuffix(strings.ToLower(x.Name.String()), "_outer")
	return slices.Contains([]string{"unnest", "explode", "posexplode", "inline"}, name)
}

// generate returns the rows of a relation, each with the elements that a generator makes of it.
func (b *binder) generate(left *relation, g generator, outer *block) *relation {
	x := g.call
	if !isGenerator(x) || len(x.Args) != 1 {
		b.refuse(x, "%s with %d arguments is not supported: UNNEST, explode, posexplode and inline take one array or map", x.Name, len(x.Args))
	}
	function, keepsEmpty := strings.CutSuffix(strings.ToLower(x.Name.String()), "_outer")
	s := &block{binder: b, Select: &syntax.Select{Span: x.Span}, outer: outer, relation: *left}
	op := plan.Explode{Column: s.fieldsOf(x.Args[0])[0], Outer: g.outer || keepsEmpty}
	op.Position = plan.NewName("position in "+op.Column, s.node.Names())
	op.Key = plan.NewName("key in "+op.Column, s.node.Names())
	op.Element = plan.NewName("element of "+op.Column, s.node.Names())
	t := s.typeOfField(op.Column)
	made := &relation{node: b.add(x, op, s.node)}
	add := func(name string, value *expr.Expr) {
		made.columns = append(made.columns, namedColumn{name: name, field: b.extend(x, made, value)[0]})
	}
	if function == "posexplode" {
		add("pos", plan.Col(op.Position))
	}
	named := len(g.alias.Columns)
	if g.ordinality {
		named--
	}
	switch isRow := t.Elem.Kind == column.KindStruct && !t.Elem.IsVariant(); {
	case t.Kind == column.KindMap:
		add("key", plan.Col(op.Key))
		add("value", plan.Col(op.Element))
	case isRow && (function == "inline" || function == "unnest" && (named != 1 || len(t.Elem.Fields) == 1)):
		for _, f := range t.Elem.Fields {
			add(f.Name, plan.Col(op.Element, f.Name))
		}
	case function == "inline":
		b.fail(x, expr.WrongArguments, "inline takes an array of structs, and this is a %s: use explode", t)
	default:
		add("col", plan.Col(op.Element))
	}
	if g.ordinality {
		add("ordinality", expr.CastTo(plan.Apply("+", plan.Col(op.Position), plan.Long(1)), column.Of(column.KindInteger)))
	}
	return &relation{made.node, slices.Concat(left.columns, b.aliased(x, made, g.alias).columns)}
}
