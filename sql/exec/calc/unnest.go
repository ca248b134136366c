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

// This file implements the flow step that splits a record into one row for each element of an array (plan.Unnest).
// Arrays may be nested, and may be variants (semi-structured values). SQL's UNNEST is in explode.go.
//
//	input:                            {"id": 1, "items": [{"n": 2}, {"n": 3}]}
//	the element replaces the row:     {"n": 2}, {"n": 3}
//	or, with As, it is a new column:  {"id": 1, "items": ..., "item": {"n": 2}}, ...
//
// The operator has no state. In an upsert stream it therefore knows the elements of a deleted row only if the delete
// carries them. A delete is never rejected and always yields at least one row, so that keyed sinks learn of it.

// An arrayLevel is one level of nesting of a plan.Unnest.
type arrayLevel struct {
	array    *operator.Term
	field    column.Field   // the array, named as the user wrote it, for error messages
	elements *column.Schema // the input of the next level, with the column plan.Element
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
		// Reserve memory before the parent's columns are copied for each of its elements.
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
		// A delete is handled alone, and ignores err because its array may be missing.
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

// errSplitRun makes ProcessRuns retry each half of a run, until the delete is a run of its own.
var errSplitRun = errors.New("the run has a delete among other rows")

// unnestDelete emits a delete for each element of a deleted or replaced row. elements may be nil. Without elements it
// emits one row with a null element, which is enough for a sink whose key does not depend on the element.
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
	// If the row is known to have had no elements, a null key is no error. So it goes on as an excluded update, for
	// which a keyed sink deletes the key only if there is one.
	if r.Change != dataflow.Delete || err == nil && !value.Null(0) {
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

// appendElements appends the elements of the array in row i. A null list has none, but a variant must be an array.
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

// elementRows builds the output of a plan.Unnest. With withParents, the rows also have the columns of their parents.
func elementRows(
	schema *column.Schema, withParents bool, run record.Run, elements *column.Vector, parents []int32,
) *column.Batch {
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
