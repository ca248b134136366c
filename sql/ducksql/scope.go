package ducksql

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

// A scope has the texts by which one query reads columns.
type scope struct {
	*printer
	outer  *scope
	values map[resolve.ColumnID]value // of the columns that rows have
	// computed has the values of the columns that are printed where they are read. They are texts over values.
	computed map[*resolve.Column]value

	block  *block    // nil outside of a SELECT
	guards *[]string // gets the conditions for Replay.SkipBadRows; may be nil
}

func (p *printer) scope(outer *scope) *scope {
	return &scope{printer: p, outer: outer, values: map[resolve.ColumnID]value{}, computed: map[*resolve.Column]value{}}
}

// supplied returns the value of a column that the rows of this query or an outer one have.
func (s *scope) supplied(id resolve.ColumnID) (v value, ok bool) {
	for at := s; at != nil && !ok; at = at.outer {
		v, ok = at.values[id]
	}
	return v, ok
}

// column returns the value of a column.
func (s *scope) column(c *resolve.Column) value {
	v, ok := s.supplied(c.ID)
	if !ok {
		v, ok = s.computed[c]
	}
	if ok {
		return v
	}
	switch def := c.Def.(type) {
	case *resolve.Expr:
		v = s.expr(def)
	case *resolve.Subquery:
		v = s.subquery(def)
	case *resolve.WindowCall:
		v = s.block.over(def, c.Type)
	case *resolve.RoutineCall:
		v = s.callRoutine(def.Handle, def.Arguments)
		v.typ = c.Type
	case *resolve.CurrentWatermark:
		s.unsupported(def.Syntax, "a batch query has no watermark: use CURRENT_WATERMARK in a streaming job")
	default:
		panic(fmt.Sprintf("ducksql: column %s (%s) is not in scope", c.ID, c.Name))
	}
	s.computed[c] = v
	return v
}

// read returns the values of the columns of an expression.
func (s *scope) read(at syntax.Node, columns resolve.Reads) *inputs {
	in := s.inputs()
	for _, c := range columns {
		v := s.column(c)
		if _, isAlias := c.Def.(*resolve.Expr); isAlias && v.has(isRandom) {
			s.unsupported(at, "%s is random, and would be drawn again here: compute it in a subquery", c.Name)
		}
		in.add(c.ID.String(), v)
	}
	return in
}

// expr prints an expression.
func (s *scope) expr(e *resolve.Expr) value {
	in := s.read(e.Syntax, e.Reads)
	if e.Column != nil {
		return in.values[0]
	}
	return s.finish(e.Syntax, in, e.Bound)
}

func (s *scope) exprs(all []*resolve.Expr) (values []value) {
	for _, e := range all {
		values = append(values, s.expr(e))
	}
	return values
}

// finish prints an expression over inputs.
func (s *scope) finish(at syntax.Node, in *inputs, e *expr.Expr) value {
	e = in.bind(at, e)
	v := in.print(e, 0)
	if (s.Replay.SkipBadRows || s.Replay.NullOnError) && v.has(fails|overflows) && e.Op != "col" {
		var succeeds value
		v, succeeds = in.tolerant(e)
		if s.guards != nil && !s.Replay.NullOnError {
			*s.guards = append(*s.guards, succeeds.text)
		}
	}
	s.count(at, v.text)
	return v
}

// callRoutine prints a call of an SQL function, without a type.
func (s *scope) callRoutine(name any, arguments []*resolve.Expr) value {
	args := s.exprs(arguments)
	if i := slices.IndexFunc(args, func(v value) bool { return v.has(isRandom) }); i >= 0 {
		s.unsupported(arguments[i].Syntax,
			"this argument is random, and the function would draw it at each use: compute it in a subquery")
	}
	v := derived(fmt.Sprintf("%s(%s)", name, joinValues(args, ", ")), nil, args...)
	v.traits |= fails
	return v
}

// A conjunct is one operand of the ANDs of a condition.
type conjunct struct {
	value
	*resolve.Conjunct
}

func (s *scope) conjuncts(all []*resolve.Conjunct) (printed []conjunct) {
	for _, c := range all {
		outer := s.mayJoin
		s.mayJoin = len(c.Reads) > 1
		v := s.expr(c.Expr)
		s.mayJoin = outer
		if v.typ.IsVariant() {
			v = s.apply(c.Syntax, func(x []*expr.Expr) *expr.Expr { return plan.Apply("and", x[0], plan.Bool(true)) }, v)
		}
		printed = append(printed, conjunct{v, c})
	}
	return printed
}

// filter prints the conjuncts of WHERE, ON or HAVING, which DuckDB may reorder and use as the keys of joins. Those
// that can fail are computed only for rows that pass the conjuncts before them.
func filter(all []conjunct) (texts []string) {
	var ordered []string
	guarded := 0
	for _, c := range all {
		movable, mayJoin := c.has(hasSubquery|isRandom), c.Left != nil && c.Left.Reads != nil && c.Right.Reads != nil
		if !movable {
			ordered = append(ordered, "WHEN "+c.text+" IS NOT TRUE THEN false")
		}
		if movable || !c.has(fails) || len(ordered) == 1 || mayJoin {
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
