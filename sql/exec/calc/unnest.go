package calc

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// A arrayLevel is one array of a plan.Unnest.
type arrayLevel struct {
	array    *operator.Term
	field    column.Field   // of the array, named as the user wrote it
	elements *column.Schema // with the column plan.Element
}

// AddUnnest adds the operator that makes a row of each element of nested arrays.
func (b *Builder) AddUnnest(n *plan.Node, op plan.Unnest, rows Rows) (Rows, error) {
	var levels []arrayLevel
	schema := n.Inputs[0].Schema
	for _, array := range op.Arrays {
		t, err := operator.Compile(array, schema)
		if err != nil {
			return rows, err
		}
		schema = plan.ElementSchema(t.Program.Type())
		levels = append(levels, arrayLevel{t, column.Col(array.String(), t.Program.Type()), schema})
	}
	expand := func(run record.Run, size *operator.Expansion) (*column.Batch, []int32, error) {
		elements, parents, err := flatten(levels, run.Pick(levels[0].array.Reads))
		if err != nil {
			return nil, nil, err
		}
		var repeated int64
		for i, parent := range parents {
			if op.As != "" && (i == 0 || parent != parents[i-1]) {
				repeated = Row{Batch: run.Batch, At: run.At[parent]}.Bytes()
			}
			if !size.Add(1, repeated) {
				return nil, nil, operator.ErrNoMemory
			}
		}
		return elementRows(n.Schema, op.As != "", run, elements, parents), parents, nil
	}
	b.AddTrialStep(func(r Row) ([]Row, error) {
		made, _, err := expand(operator.RunOf(r), nil)
		return operator.TrialRows(r, made, err)
	})
	return b.ProcessRuns(rows, n.Name, func(out stream.Emitter[Row], rows []Row, from int, run record.Run) error {
		own := rows[from : from+len(run.At)]
		made, parents, err := expand(run, &operator.Expansion{Reserver: out})
		if errors.Is(err, operator.ErrNoMemory) {
			return err
		}
		if n.Mode == plan.Upsert && slices.ContainsFunc(own, Row.Gone) {
			if len(own) > 1 {
				return errSplitRun
			}
			out.For(from)
			unnestDelete(out, n, op, levels[0].array, own[0], made)
			return nil
		}
		for i, parent := range parents {
			out.For(from + int(parent))
			out.Emit(operator.Derive(own[parent], made, i))
		}
		return err
	}), nil
}

// errSplitRun makes ProcessRuns try the halves of a run.
var errSplitRun = errors.New("the run has a delete among other rows")

// unnestDelete emits a delete for each of the elements of a row that is gone, which may be nil. Without elements it emits
// one with a null element, which is enough for a sink whose key does not depend on the element.
func unnestDelete(
	out stream.Emitter[Row], n *plan.Node, op plan.Unnest, array *operator.Term, r Row, elements *column.Batch,
) {
	if elements != nil && elements.Len > 0 {
		if r.Change == dataflow.UpdateBefore { // the new elements need not match the old ones
			r.Change = dataflow.Delete
		}
		for i := range elements.Len {
			out.Emit(operator.Derive(r, elements, i))
		}
		return
	}
	made := operator.NullRow(n.Schema)
	if op.As != "" {
		copy(made.Columns, operator.RunOf(r).Pick(nil).Columns)
	}
	value, err := array.Eval(operator.RunOf(r).Pick(array.Reads), column.Col(plan.Element, array.Program.Type()))
	if r.Change != dataflow.Delete || err == nil && !value.Null(0) { // it is known to have no elements, so a null key is no fault
		r.Change = dataflow.UpdateAfter
	}
	r.Excluded = true
	out.Emit(operator.Derive(r, made, 0))
}

// flatten returns the elements of the innermost arrays, and for each the row of the batch that it comes from.
func flatten(levels []arrayLevel, in *column.Batch) (elements *column.Vector, parents []int32, err error) {
	parents = column.AllRows(in.Len)
	for _, l := range levels {
		arrays, err := l.array.Eval(in, l.field)
		if err != nil {
			return nil, nil, err
		}
		elements = column.NewVector(l.elements.Fields[0].Type)
		var next []int32
		for i, parent := range parents {
			if err := l.appendElements(elements, arrays, i); err != nil {
				return nil, nil, err
			}
			for len(next) < elements.Len {
				next = append(next, parent)
			}
		}
		in, parents = &column.Batch{Schema: l.elements, Len: elements.Len, Columns: []*column.Vector{elements}}, next
	}
	return elements, parents, nil
}

func (l *arrayLevel) appendElements(to, arrays *column.Vector, i int) error {
	if arrays.Type.Kind == column.KindList {
		for k := arrays.Offsets[i]; k < arrays.Offsets[i+1] && !arrays.Null(i); k++ {
			to.AppendFrom(arrays.Children[0], int(k))
		}
		return nil
	}
	var value column.Variant // null
	if !arrays.Null(i) {
		var err error
		if value, _, err = arrays.VariantAt(i); err != nil {
			return err
		}
	}
	all, isArray, err := value.Elements()
	if err != nil || !isArray {
		return cmp.Or(err, fmt.Errorf("%s is no array", l.field.Name))
	}
	for _, element := range all {
		to.AppendVariant(element)
	}
	return nil
}

// elementRows makes the rows of a plan.Unnest. With beside they have the columns of their parents, too.
func elementRows(schema *column.Schema, withParents bool, run record.Run, elements *column.Vector, parents []int32) *column.Batch {
	made := &column.Batch{Schema: schema, Len: elements.Len}
	switch {
	case withParents:
		at := make([]int32, len(parents))
		for i, parent := range parents {
			at[i] = run.At[parent]
		}
		for _, c := range run.Batch.Columns {
			repeated := column.NewVector(c.Type)
			repeated.Gather(c, at)
			made.Columns = append(made.Columns, repeated)
		}
		made.Columns = append(made.Columns, elements)
	case elements.Type.IsVariant():
		made.Columns = []*column.Vector{elements}
	default:
		made.Columns = slices.Clone(elements.Children)
	}
	return made
}
