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

// This file compiles a plan.Aggregate and adds the part that all aggregates share: a stateless operator that reduces
// each input row to a "row of values". That row has the grouping keys and then one argument for each aggregate call:
//
//	SELECT shop, sum(price * n), count(*) FILTER (WHERE n > 1) FROM sales GROUP BY shop
//
//	input (shop 'a', price 5, n 1)  =>  values ('a', 5, NULL)
//
// An argument is null where the call's FILTER does not hold. Aggregate functions skip nulls, so the keyed operator
// needs no filters. It is added by updating.go without windows, and by window.go with windows.

// Row is a row of a plan.
type Row = record.Row

// Rows is a stream of rows.
type Rows = stream.Stream[Row]

// A Builder adds the operators of the aggregates of one plan.
type Builder struct {
	*operator.Builder
	Bypassed   map[*plan.Node]bool       // the nodes that an aggregate computes for its view; they get no operator
	groupViews map[*plan.Node]*groupView // by aggregate; see FindGroupViews
}

// An aggregation is a compiled plan.Aggregate. Task managers of different versions exchange its rows of values, so
// their layout must not change for a flow.
type aggregation struct {
	name      string
	in, out   *column.Schema
	keys      []int // the positions of the grouping keys in the input
	calls     []call
	values    *column.Schema // the schema of the rows of values
	signature string         // the keys as text for Stream.Keeps, which refuses state that has other keys
	added     int            // how many of the last calls were added while windows were open
}

// A call is one aggregate function of the query, with its compiled argument and FILTER.
type call struct {
	*expr.Aggregate
	label
	source           plan.Call
	argument, filter *operator.Term // argument is nil for count(*), and filter is nil without FILTER
}

func newAggregation(n *plan.Node, op plan.Aggregate) (*aggregation, error) {
	in := n.Inputs[0]
	keys, err := in.Indexes(op.Keys)
	if err != nil {
		return nil, err
	}
	a := &aggregation{name: n.Name, in: in.Schema, out: n.Schema, keys: keys, values: new(column.Schema)}
	a.signature = fmt.Sprint("by ", op.Keys)
	// TextKeys marks the window step of a flow. Unlike binary keys, its keys do not depend on the column types.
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

// evalArgument computes the call's argument for a batch. Where the filter does not hold, the argument is null and is
// not evaluated, so it cannot fail there. filtered caches the matching rows of each filter for this batch.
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
	// count(*) and a plain column cannot fail and cost nothing to evaluate, so it is enough to mask the other rows.
	if c.argument == nil || c.argument.ColumnIndex >= 0 && len(c.argument.Path) == 0 && c.Argument.Primitive() {
		v, err := c.evalUnfiltered(in)
		return nullExcept(v, kept), err
	}
	// Evaluate only the matching rows, and scatter the results back to their positions.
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

// nullExcept returns a column that shares the values of v, and is null except in the given rows.
func nullExcept(v *column.Vector, rows []int32) *column.Vector {
	masked := *v
	masked.Valid = make([]bool, v.Len)
	for _, i := range rows {
		masked.Valid[i] = !v.Null(int(i))
	}
	return &masked
}

// evalUnfiltered computes the argument for all rows. count(*) gets a dummy column without nulls.
func (c *call) evalUnfiltered(in *column.Batch) (*column.Vector, error) {
	if c.argument == nil {
		return &column.Vector{Type: c.Argument, Len: in.Len, Bools: make([]bool, in.Len)}, nil
	}
	return c.argument.Eval(in, column.Col(c.Name, c.Argument))
}

// wrapErr prefixes an error with the name of the call. It returns nil for nil.
func (c *call) wrapErr(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", c.Name, err)
}

// addValues adds the operator that computes the rows of values. If schema is wider than a.values, all input columns
// follow the values, so that a late row can become a dead letter.
func (b *Builder) addValues(a *aggregation, rows Rows, schema *column.Schema) Rows {
	return b.Compute(rows, a.name+" values", a.valuesFunc(schema))
}

// valuesFunc returns the function that computes the rows of values for a run of input rows. See addValues.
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
	if op.Window == nil {
		return b.addUpdating(n, rows)
	}
	a, err := newAggregation(n, op)
	if err != nil {
		return rows, err
	}
	return b.addWindowed(n, op, a, rows), nil
}

// callsSignature describes the keys and the calls for Stream.Keeps. It is for operators that cannot restore their state
// after the calls have changed. The text is stored, so its format must not change.
func (a *aggregation) callsSignature() string {
	text := a.signature
	for _, c := range a.calls[:len(a.calls)-a.added] {
		text += fmt.Sprintf(", %s %s(%s) as %s", c.Name, c.Method, c.Of, c.Type)
	}
	return text
}
