package sqljob

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
)

// A rank is a BIGINT in version 1 of the dialect spark and an INT in version 2, so place * 1000000000 overflows only
// in the latter. The type of a column must be chosen before the first row, so this file predicts such overflows by
// interval arithmetic. It blames only ranks and constants: another column counts as 0 in a sum, and as 1 in a product.

// assumedRanks is the highest rank that a query without a limit is expected to reach.
const assumedRanks = 1000

// A bounds is the range of an integer.
type bounds struct {
	low, high float64
	known     bool // low and high are set
	ranked    bool // the integer is computed from a rank
	assumed   bool // high is assumedRanks, so a filter may also raise it
}

func ranksUpTo(n int) bounds { return bounds{low: 1, high: float64(n), known: true, ranked: true} }

// or returns b if it is known, and otherwise a constant.
func (b bounds) or(constant float64) bounds {
	if !b.known {
		b.low, b.high = constant, constant
	}
	return b
}

// rankArithmetic has the position of each INT sum, difference or product of a rank, and whether it will overflow.
type rankArithmetic map[int]bool

// intArithmeticOfRanks returns the arithmetic that has the type INT in next, and another type in old.
func intArithmeticOfRanks(old, next *plan.Plan) rankArithmetic {
	found := rankArithmeticOf(next)
	for pos := range rankArithmeticOf(old) { // the query casts the rank itself
		delete(found, pos)
	}
	return found
}

// firstOverflow returns the position of the first operation that will overflow.
func (r rankArithmetic) firstOverflow() (pos int, ok bool) {
	for _, pos := range slices.Sorted(maps.Keys(r)) {
		if r[pos] {
			return pos, true
		}
	}
	return 0, false
}

func rankArithmeticOf(p *plan.Plan) rankArithmetic {
	found, columnsOf := rankArithmetic{}, map[*plan.Node]map[string]bounds{}
	for _, n := range p.Nodes {
		if len(n.Inputs) == 0 {
			continue
		}
		in := rankScope{found: found, schema: n.Inputs[0].Schema, columns: map[string]bounds{}}
		for _, input := range n.Inputs {
			maps.Copy(in.columns, columnsOf[input])
		}
		columnsOf[n] = in.after(n)
	}
	return found
}

// A rankScope has the columns that the expressions of a node read.
type rankScope struct {
	found   rankArithmetic
	schema  *column.Schema
	columns map[string]bounds
	guarded bool // an overflow may be avoided by a condition on the rank, or is caught
}

// after returns the bounds of a node's columns. Other operators pass columns on under their names.
func (s rankScope) after(n *plan.Node) map[string]bounds {
	out := maps.Clone(s.columns)
	switch op := n.Op.(type) {
	case plan.Project:
		clear(out)
		for _, c := range op.Columns {
			out[c.Name] = s.evaluate(c.Value, n.Pos)
		}
	case plan.Filter:
		s.evaluate(op.Condition, n.Pos)
		for _, condition := range plan.Operands("and", op.Condition) {
			limitRank(out, condition)
		}
	case plan.TopN:
		out[op.Number] = ranksUpTo(op.N)
	case plan.Over:
		for _, c := range op.Calls {
			switch c.Function {
			case "ntile":
				out[c.Name] = ranksUpTo(c.N)
			case "row_number", "rank", "dense_rank":
				out[c.Name] = bounds{low: 1, high: assumedRanks, known: true, ranked: true, assumed: true}
			default:
				out[c.Name] = s.aggregated(c.Call, n.Pos)
			}
		}
	case plan.Aggregate:
		for _, c := range op.Calls {
			out[c.Name] = s.aggregated(c, n.Pos)
		}
	}
	return out
}

// limitRank applies a condition such as place <= 3.
func limitRank(columns map[string]bounds, e *expr.Expr) {
	if e.Op != "<=" && e.Op != "<" && e.Op != "=" || e.Args[0].Op != "col" || e.Args[1].Op != "lit" {
		return
	}
	name, limit := e.Args[0].Name[0], e.Args[1].Val
	b := columns[name]
	if !b.ranked || limit.Kind != column.IntScalar {
		return
	}
	if e.Op == "<" {
		limit.Int--
	}
	if b.assumed || float64(limit.Int) < b.high {
		b.high, b.assumed = float64(limit.Int), false
	}
	columns[name] = b
}

func (s rankScope) aggregated(c plan.Call, pos int) bounds {
	if c.Argument == nil {
		return bounds{}
	}
	argument := s.evaluate(c.Argument, pos)
	if c.Function != "max" && c.Function != "lag" && c.Function != "lead" { // only these reach the highest rank
		return bounds{}
	}
	return argument
}

// evaluate returns the bounds of an expression, and records its arithmetic. pos is that of the enclosing expression.
func (s rankScope) evaluate(e *expr.Expr, pos int) bounds {
	switch {
	case e.Op == "col":
		return s.columns[e.Name[0]]
	case e.Op == "lit" && e.Val.Kind == column.IntScalar:
		return bounds{low: float64(e.Val.Int), high: float64(e.Val.Int), known: true}
	}
	pos = cmp.Or(e.Pos, pos)
	s.guarded = s.guarded || e.Op == "fn:try_with"
	var args []bounds
	var result bounds
	for i, arg := range e.Args {
		b := s.evaluate(arg, pos)
		args, result.ranked = append(args, b), result.ranked || b.ranked
		isCondition := e.Op == "case" && i%2 == 0 && i < len(e.Args)-1
		s.guarded = s.guarded || isCondition && b.ranked
	}
	switch {
	case e.Op == "cast", e.Op == "fn:coalesce":
		return args[0]
	case e.Op != "+" && e.Op != "-" && e.Op != "*" || len(args) != 2:
		return result
	}
	result.low, result.high = computeBounds(e.Op, args[0], args[1])
	result.known = args[0].known || args[1].known
	if result.ranked && s.isInt(e) {
		overflows := !s.guarded && (result.high > math.MaxInt32 || result.low < math.MinInt32)
		s.found[pos] = s.found[pos] || overflows
	}
	return result
}

func (s rankScope) isInt(e *expr.Expr) bool {
	t, err := plan.TypeOf(e, s.schema)
	return err == nil && t.Kind == column.KindInteger
}

func computeBounds(op string, a, b bounds) (low, high float64) {
	if op == "*" {
		a, b = a.or(1), b.or(1)
		products := []float64{a.low * b.low, a.low * b.high, a.high * b.low, a.high * b.high}
		return slices.Min(products), slices.Max(products)
	}
	a, b = a.or(0), b.or(0)
	if op == "-" {
		return a.low - b.high, a.high - b.low
	}
	return a.low + b.low, a.high + b.high
}
