package ducksql

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// inputs are the values that one expression reads: columns, aggregates and subqueries. The evaluator sees them as the
// columns of a schema.
type inputs struct {
	*printer
	schema column.Schema
	values []value
	names  []string
}

func (p *printer) inputs() *inputs { return &inputs{printer: p} }

func (in *inputs) add(name string, v value) {
	in.names, in.values, in.schema.Fields = append(in.names, name), append(in.values, v), append(in.schema.Fields, column.Col(name, v.typ))
}

// col returns the expression that reads a value.
func (in *inputs) col(v value) *expr.Expr {
	name := fmt.Sprint("weir: value ", len(in.names))
	in.add(name, v)
	return plan.Col(name)
}

// bind resolves the columns of an expression and infers its types.
func (in *inputs) bind(at syntax.Node, e *expr.Expr) *expr.Expr {
	bound, err := in.pinned(at, e).Strict().Bind(&in.schema)
	in.must(at, err)
	if bound.Type() == nil {
		in.invalid(at, "the values of %.80s have no common type: cast them", e.Format())
	}
	return bound
}

// pinned leaves the clock and random numbers to DuckDB, for which the time stands still during a query.
func (in *inputs) pinned(at syntax.Node, e *expr.Expr) *expr.Expr {
	if !e.Volatile() {
		return e
	}
	if slices.ContainsFunc(e.Args, (*expr.Expr).Volatile) {
		c := *e
		c.Args = make([]*expr.Expr, len(e.Args))
		for i, a := range e.Args {
			c.Args[i] = in.pinned(at, a)
		}
		return &c
	}
	now := micros("now()")
	if in.Replay.Now != 0 && (e.Op == "fn:current_timestamp" || e.Op == "fn:current_date") {
		now = fmt.Sprint(in.Replay.Now)
	} else {
		in.volatile = strings.TrimPrefix(e.Op, "fn:")
	}
	if e.Externals() != nil {
		return in.perRow(at, e)
	}
	t, err := plan.TypeOf(e, &in.schema)
	in.must(at, err)
	v := value{typ: t, traits: isRandom}
	switch {
	case len(e.Args) == 0 && isMoment(t):
		v.text, v.traits = fromMicros(now, t), readsClock
	case len(e.Args) == 0 && t.Kind == column.KindDouble:
		v.text = "random()"
	case len(e.Args) == 0 && e.Op == "fn:uuid":
		v.text = "CAST(uuid() AS VARCHAR)"
	default:
		in.unsupported(at, "%s is not supported in batch queries", e.Format())
	}
	return in.col(v)
}

// perRow returns a volatile call of a declared function in a form that DuckDB does not compute once for all rows.
func (in *inputs) perRow(at syntax.Node, e *expr.Expr) *expr.Expr {
	if readsColumn(e) {
		return e
	}
	always := in.col(value{text: "(random() < 2)", typ: boolean, traits: isRandom})
	bound, err := plan.Apply("case", always, e, plan.Literal(column.Scalar{})).Strict().Bind(&in.schema)
	in.must(at, err)
	return in.col(in.evaluated(bound))
}

// maxDepth is the depth below which an expression is left to the evaluator. DuckDB refuses deep ones.
const maxDepth = 100

// print returns a bound expression that has a type.
func (in *inputs) print(e *expr.Expr, depth int) value {
	if e.Op == "col" && e.Into == nil {
		v := in.values[e.Path[0]]
		for _, i := range e.Path[1:] {
			v = field(v, i)
		}
		return v
	}
	// DuckDB's forms of operations may repeat an operand. It has to see only what can be the key of a join.
	if in.callsPySpark(e) && (e.Op != "=" && e.Op != "and" || !readsColumn(e)) {
		return in.evaluated(e)
	}
	if v, ok := folded(e); ok {
		return v
	}
	if depth < maxDepth && (!e.Maybe || e.Op == "index") {
		if v, ok := (native{in, e, depth + 1}).print(); ok {
			return v
		}
	}
	return in.evaluated(e)
}

func readsColumn(e *expr.Expr) bool {
	for _, a := range slices.Backward(e.Args) { // long chains grow to the left
		if readsColumn(a) {
			return true
		}
	}
	return e.Op == "col"
}

// folded returns the value of an expression without columns. One that fails is not folded, because only a row that
// needs it may raise the error.
func folded(e *expr.Expr) (value, bool) {
	t := e.Type()
	if t == nil || readsColumn(e) {
		return value{}, false
	}
	program, err := e.Compile(new(column.Schema), expr.ANSI)
	if err != nil {
		return value{}, false
	}
	v, err := program.Column(&column.Batch{Len: 1}, t, "constant")
	if err != nil {
		return value{}, false
	}
	return literalAt(v, 0)
}

// apply prints an operation on values.
func (p *printer) apply(at syntax.Node, operation func(operands []*expr.Expr) *expr.Expr, operands ...value) value {
	in := p.inputs()
	cols := make([]*expr.Expr, len(operands))
	for i, v := range operands {
		cols[i] = in.col(v)
	}
	return in.print(in.bind(at, operation(cols)), 0)
}

// cast returns a value as one of another type.
func (p *printer) cast(at syntax.Node, v value, t *column.Type) value {
	zoned := p.Scope.Zone != "" && !v.typ.Equal(t) && (isMoment(v.typ) || isMoment(t))
	if converted, ok := convert(v, t); ok && !zoned {
		return converted
	}
	return p.apply(at, func(x []*expr.Expr) *expr.Expr {
		e, err := p.Scope.Convert(at, x[0], v.typ, t)
		p.must(at, err)
		return e
	}, v)
}

// sortable returns a value that DuckDB orders as the dialect orders v. Within an array or a struct, DuckDB takes null as
// the largest value and the dialect as the smallest.
func (p *printer) sortable(v value) value {
	if v.typ.Primitive() {
		return v
	}
	return p.call("sort key", column.Of(column.KindBinary), []value{v}, func(b *column.Batch) (*column.Vector, error) {
		out := column.NewVector(column.Of(column.KindBinary))
		for i := range b.Len {
			if key, ok := b.Columns[0].AppendKey(nil, i); ok {
				out.AppendBytes(key)
			} else {
				out.AppendNull()
			}
		}
		return out, nil
	})
}
