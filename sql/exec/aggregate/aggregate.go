package aggregate

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// Row is a row of a plan.
type Row = record.Row

// Rows is a stream of rows.
type Rows = stream.Stream[Row]

// A Builder adds the operators of the aggregates of one plan.
type Builder struct {
	*operator.Builder
	Bypassed   map[*plan.Node]bool       // the nodes that an aggregate computes for its view, and that need no operator
	groupViews map[*plan.Node]*groupView // by aggregate; see FindGroupViews
}

// An aggregation is a plan.Aggregate that is compiled. Its keyed operator gets rows of values: the keys, and then the
// argument of each call. Task managers of different versions exchange these rows, so a flow's must stay as they are.
type aggregation struct {
	name      string
	in, out   *column.Schema
	keys      []int // in the input
	calls     []call
	values    *column.Schema
	signature string
	added     int // as in plan.Aggregate
}

// A call is an aggregate function with what computes its argument.
type call struct {
	*expr.Aggregate
	label
	source           plan.Call
	argument, filter *operator.Term // nil: count(*); all rows
}

func newAggregation(n *plan.Node, op plan.Aggregate) (*aggregation, error) {
	in := n.Inputs[0]
	keys, err := in.Indexes(op.Keys)
	if err != nil {
		return nil, err
	}
	a := &aggregation{name: n.Name, in: in.Schema, out: n.Schema, keys: keys, values: new(column.Schema), signature: fmt.Sprint("by ", op.Keys)}
	if !op.TextKeys {
		a.signature += " " + rowkey.TypesOf(a.in, keys)
	}
	for _, i := range keys {
		a.values.Fields = append(a.values.Fields, a.in.Fields[i])
	}
	a.added = op.Added
	a.calls, err = compileCalls(op.Calls, in)
	for _, c := range a.calls {
		a.values.Fields = append(a.values.Fields, column.Col(c.Name, c.Argument))
	}
	if !op.TextKeys {
		shareFilters(a.calls)
	}
	return a, err
}

// shareFilters gives calls with equal filters the same term, which is then computed once.
func shareFilters(calls []call) {
	terms := map[string]*operator.Term{}
	for i, c := range calls {
		filter := c.source.Filter
		if filter != nil && !filter.Volatile() {
			text := filter.Format()
			terms[text] = cmp.Or(terms[text], c.filter)
			calls[i].filter = terms[text]
		}
	}
}

func compileCalls(calls []plan.Call, in *plan.Node) ([]call, error) {
	all := make([]call, len(calls))
	for i, c := range calls {
		var err error
		if all[i], err = compileCall(c, in); err != nil {
			return nil, fmt.Errorf("%s: %w", c.Name, err)
		}
	}
	return all, nil
}

func compileCall(c plan.Call, in *plan.Node) (compiled call, err error) {
	if compiled.Aggregate, err = c.Bind(in); err != nil {
		return compiled, err
	}
	compiled.label, compiled.source = labelOf(c.Name, compiled.Aggregate), c
	if c.Argument != nil {
		compiled.argument, err = operator.Compile(c.Argument, in.Schema)
	}
	if c.Filter != nil && err == nil {
		compiled.filter, err = operator.Compile(c.Filter, in.Schema)
	}
	return compiled, err
}

// evalArgument computes the argument. It is null, and is not evaluated, where the filter does not hold. filtered has
// the rows of the filters that were computed for this batch.
func (c *call) evalArgument(in *column.Batch, filtered map[*operator.Term][]int32) (*column.Vector, error) {
	if c.filter == nil {
		return c.evalUnfiltered(in)
	}
	kept, known := filtered[c.filter]
	if !known {
		var err error
		if kept, err = c.filter.Program.Rows(in); err != nil {
			return nil, err
		}
		filtered[c.filter] = kept
	}
	if len(kept) == in.Len {
		return c.evalUnfiltered(in)
	}
	if c.argument == nil || c.argument.ColumnIndex >= 0 && len(c.argument.Path) == 0 && c.Argument.Primitive() {
		v, err := c.evalUnfiltered(in)
		return nullExcept(v, kept), err
	}
	out := column.NewVector(c.Argument)
	if len(kept) > 0 {
		v, err := c.evalUnfiltered(record.Run{Batch: in, At: kept}.Pick(operator.ColumnsRead(in.Schema, c.argument)))
		if err != nil {
			return nil, err
		}
		for i, at := range kept {
			out.AppendNulls(int(at) - out.Len)
			out.AppendFrom(v, i)
		}
	}
	out.AppendNulls(in.Len - out.Len)
	return out, nil
}

// nullExcept returns a column that shares the values of v, and is null but for some rows.
func nullExcept(v *column.Vector, rows []int32) *column.Vector {
	masked := *v
	masked.Valid = make([]bool, v.Len)
	for _, i := range rows {
		masked.Valid[i] = !v.Null(int(i))
	}
	return &masked
}

func (c *call) evalUnfiltered(in *column.Batch) (*column.Vector, error) {
	if c.argument == nil {
		return &column.Vector{Type: c.Argument, Len: in.Len, Bools: make([]bool, in.Len)}, nil
	}
	return c.argument.Eval(in, column.Col(c.Name, c.Argument))
}

// wrapErr names the call in an error of its function.
func (c *call) wrapErr(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", c.Name, err)
}

// addValues adds the operator that computes the rows of values. If schema has more columns, those of the input follow.
func (b *Builder) addValues(a *aggregation, rows Rows, schema *column.Schema) Rows {
	return b.Compute(rows, a.name+" values", a.valuesFunc(schema))
}

// valuesFunc returns the function of that operator.
func (a *aggregation) valuesFunc(schema *column.Schema) func(record.Run) (*column.Batch, error) {
	var terms []*operator.Term
	for _, c := range a.calls {
		terms = append(terms, c.argument, c.filter)
	}
	need, whole := operator.ColumnsRead(a.in, terms...), len(schema.Fields) > len(a.values.Fields)
	for i := range need {
		need[i] = need[i] || whole || slices.Contains(a.keys, i)
	}
	return func(run record.Run) (*column.Batch, error) {
		in := run.Pick(need)
		made := &column.Batch{Schema: schema, Len: in.Len, Columns: make([]*column.Vector, 0, len(schema.Fields))}
		for _, i := range a.keys {
			made.Columns = append(made.Columns, in.Columns[i])
		}
		filtered := map[*operator.Term][]int32{}
		for i := range a.calls {
			v, err := a.calls[i].evalArgument(in, filtered)
			if err != nil {
				return nil, err
			}
			made.Columns = append(made.Columns, v)
		}
		if whole {
			made.Columns = append(made.Columns, in.Columns...)
		}
		return made, nil
	}
}

// Add adds the operators of an aggregate, with or without windows.
func (b *Builder) Add(n *plan.Node, op plan.Aggregate, rows Rows) (Rows, error) {
	a, err := newAggregation(n, op)
	if err != nil {
		return rows, err
	}
	if op.Window == nil {
		return b.addUpdating(n, a, b.addValues(a, rows, a.values))
	}
	return b.addWindowed(n, op, a, rows), nil
}

// callsSignature says what state depends on if it cannot follow a change of the calls.
func (a *aggregation) callsSignature() string {
	text := a.signature
	for _, c := range a.calls[:len(a.calls)-a.added] {
		text += fmt.Sprintf(", %s %s(%s) as %s", c.Name, c.Method, c.Of, c.Type)
	}
	return text
}
