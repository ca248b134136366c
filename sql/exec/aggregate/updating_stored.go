package aggregate

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/calc"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
)

// This file computes the rows of a view from the groups in a checkpoint, outside of a job. No group is held at a
// checkpoint, so each yields exactly the row that the view has. An audit relies on that to find a wrong accumulator
// before the next change of its group emits it.

// A StoredGroup has the states of one key, under their names.
type StoredGroup struct {
	Actor groupState
	Pages btree.StoredPages
}

// A StateReader turns the groups of an aggregate into the rows of a view. It is not safe for concurrent use.
type StateReader struct {
	Operator string // whose state has the groups

	grouper *grouper
	steps   []viewStep
}

// NewStateReader returns the reader for a node of the kind plan.Materialize, or nil if the state of no aggregate
// determines its rows.
func NewStateReader(p *plan.Plan, view *plan.Node) (*StateReader, error) {
	n, steps := view.Groups()
	isVolatile := func(step *plan.Node) bool { return slices.ContainsFunc(plan.Exprs(step.Op), (*expr.Expr).Volatile) }
	// The table keeps the rows of expired groups, and those of the query before a continue.
	if n == nil || p.TTL > 0 || view.Op.(plan.Materialize).Continued != nil || slices.ContainsFunc(steps, isVolatile) {
		return nil, nil
	}
	u, err := newUpdating(n, p.IsBalanced(n))
	if err != nil {
		return nil, err
	}
	r := &StateReader{Operator: u.name, grouper: u.newGrouper(), steps: make([]viewStep, len(steps))}
	compiler := calc.NewBuilder(&operator.Builder{Plan: p}, false)
	for i, step := range steps {
		if r.steps[i], err = newViewStep(compiler, step, false); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// Row returns the view's row for a group, which is valid until the next call. Its Batch is nil if there is none.
func (r *StateReader) Row(key string, s *StoredGroup) (Row, error) {
	g := r.grouper
	if s.Actor.Rows <= 0 {
		return Row{}, nil
	}
	if len(s.Actor.Slots) < len(g.calls) || len(s.Actor.Values) < len(g.sets) {
		return Row{}, errors.New("a group lacks some of its accumulators")
	}
	for i := range g.forests {
		g.forests[i].BeginStored(s.Pages)
	}
	g.results.Reset()
	if row, err := g.appendResult(&s.Actor); row == noRow {
		return Row{}, err
	}
	out := column.NewBatch(g.out)
	out.Len = 1
	copy(out.Columns[len(g.keys):], g.results.Columns)
	if err := rowkey.Unpack(out.Columns[:len(g.keys)], key); err != nil {
		return Row{}, err
	}
	run := record.Run{Batch: out, At: column.AllRows(1)}
	for i := range r.steps {
		next, left, err := r.steps[i].apply(run, run.At)
		rejected := err != nil // as in the job, so the view lacks the row
		if rejected || len(left) == 0 {
			return Row{}, nil
		}
		run = next
	}
	return Row{Batch: run.Batch, At: run.At[0]}, nil
}
