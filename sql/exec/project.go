package exec

import (
	"hash/fnv"
	"math"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

func (b *calcBuilder) filter(n *plan.Node, op plan.Filter, rows Rows) (Rows, error) {
	if b.readsBatchTime(n) {
		return b.atBatchTime(n, rows)
	}
	which, err := b.filterFunc(n, op)
	if err != nil {
		return rows, err
	}
	changes, err := newChooser(n, 1, false, op.Condition)
	return b.keep(rows, n.Name, changes, which), err
}

// filterFunc returns the function that finds the positions in a run of the rows that a filter keeps.
func (b *calcBuilder) filterFunc(n *plan.Node, op plan.Filter) (func(record.Run) ([]int32, error), error) {
	t, err := compile(op.Condition, n.Schema)
	totals := b.totalColumns[n.Inputs[0]]
	return func(run record.Run) ([]int32, error) {
		kept, err := t.program.Rows(run.Pick(t.need))
		if totals.excuse(t, run, err) {
			return nil, nil
		}
		return kept, err
	}, err
}

func (b *calcBuilder) project(n *plan.Node, op plan.Project, rows Rows) (Rows, error) {
	if b.readsBatchTime(n) {
		return b.atBatchTime(n, rows)
	}
	terms, err := compileAll(plan.Exprs(op), n.Inputs[0].Schema)
	if err != nil {
		return rows, err
	}
	if op.Hide == nil && !slices.ContainsFunc(terms, func(t *term) bool { return t.col < 0 || len(t.into) > 0 }) {
		return b.pickColumns(n, terms, rows), nil
	}
	return b.computeChanges(n, rows, b.projectFunc(n, op, terms)), nil
}

// A projectFunc makes a row of each row of a run. See computeChanges for deleted.
type projectFunc = func(run record.Run, deleted bool) (*column.Batch, error)

func (b *calcBuilder) projectFunc(n *plan.Node, op plan.Project, terms []*term) projectFunc {
	totals := b.totalColumns[n.Inputs[0]]
	need, rest := needs(n.Inputs[0].Schema, terms...), n.Schema.Index(plan.Rest)
	return func(run record.Run, deleted bool) (*column.Batch, error) {
		in := run.Pick(need)
		out := &column.Batch{Schema: n.Schema, Len: in.Len, Columns: make([]*column.Vector, len(terms))}
		for i, t := range terms {
			var err error
			out.Columns[i], err = t.column(in, n.Schema.Fields[i])
			if err != nil && !deleted && !totals.excuse(t, run, err) {
				return nil, err
			} else if err != nil {
				out.Columns[i] = column.NewVector(n.Schema.Fields[i].Type)
				out.Columns[i].AppendNull()
			}
		}
		if rest < 0 || op.Hide == nil {
			return out, nil
		}
		var err error
		out.Columns[rest], err = hideFields(out.Columns[rest], op.Hide)
		return out, err
	}
}

// pickColumns is project for terms that are whole columns. Its rows share them with the input, so nothing is copied.
func (b *calcBuilder) pickColumns(n *plan.Node, terms []*term, rows Rows) Rows {
	pick := func(in *column.Batch) *column.Batch {
		out := &column.Batch{Schema: n.Schema, Len: in.Len, Columns: make([]*column.Vector, len(terms))}
		for i, t := range terms {
			out.Columns[i] = in.Columns[t.col]
		}
		return out
	}
	b.addTrialStep(func(r Row) ([]Row, error) { return []Row{derived(r, pick(r.Batch), int(r.At))}, nil })
	return b.byRuns(rows, n.Name, func(out stream.Emitter[Row], rows []Row, from int, run record.Run) error {
		picked, made := pick(run.Batch), out.Extend(from, len(run.At))
		copy(made, rows[from:])
		for i := range made {
			made[i].Batch = picked
		}
		return nil
	})
}

// hideFields returns the column plan.Rest without some fields.
func hideFields(rest *column.Vector, names []string) (*column.Vector, error) {
	out := column.NewVector(rest.Type)
	keep := func(name string) bool { return !column.ContainsFold(names, name) }
	var kept []byte
	for i := range rest.Len {
		members, err := jsoncodec.Members(rest, i)
		if err != nil {
			return nil, err
		}
		if kept, err = jsoncodec.KeepMembers(kept[:0], members, keep); err != nil {
			return nil, err
		}
		if err := jsoncodec.AppendMembers(out, kept); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func (b *calcBuilder) sample(n *plan.Node, op plan.Sample, rows Rows) (Rows, error) {
	changes, err := newChooser(n, 1, false)
	return b.keep(rows, n.Name, changes, func(run record.Run) (kept []int32, err error) {
		for i, at := range run.At {
			if chosen(text(Row{Batch: run.Batch, At: at}), op.Share) {
				kept = append(kept, int32(i))
			}
		}
		return kept, nil
	}), err
}

// chosen tells whether a row is among a share of all. Rows that are alike stay or go together.
func chosen(text string, share float64) bool {
	h := fnv.New64a()
	h.Write([]byte(text)) //nolint:errcheck // a hash takes all
	x := h.Sum64()
	x ^= x >> 32 // the high bits of a short text hardly move
	x *= 0x9e3779b97f4a7c15
	return float64(x>>11)/math.Exp2(53) < share
}
