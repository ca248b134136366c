package exec

import (
	"hash/fnv"
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// A routed is a row of a run with the index of an output that gets it.
type routed struct {
	row, output int
	excluded    bool // the output gets it only to delete an earlier version
}

// split adds an operator with several outputs, of which the last is its main one.
func (b *calcBuilder) split(n *plan.Node, rows Rows, outputs []string, changes *chooser, choose func(run record.Run) ([]routed, error)) {
	var tags []*stream.Tag[Row]
	var uses []stream.Use
	for i, name := range outputs[:len(outputs)-1] {
		tags = append(tags, stream.NewTag[Row](name))
		uses = append(uses, tags[i])
	}
	main := b.byRuns(rows, n.Name, func(out stream.Emitter[Row], rows []Row, from int, run record.Run) error {
		own := rows[from : from+len(run.At)]
		all, err := choose(run)
		all, err = changes.complete(own, all, err)
		for _, r := range all {
			out.For(from + r.row)
			if r.output < len(tags) {
				tags[r.output].Emit(out, r.of(own))
			} else {
				out.Emit(r.of(own))
			}
		}
		return err
	}, uses...)
	b.outputs[n] = map[string]Rows{outputs[len(tags)]: main}
	for i, tag := range tags {
		b.outputs[n][outputs[i]] = stream.Side(main, tag)
	}
}

func (b *calcBuilder) route(n *plan.Node, op plan.Route, rows Rows) error {
	trees := plan.Exprs(op)
	conditions, err := compileAll(trees, n.Schema)
	if err != nil {
		return err
	}
	changes, err := newChooser(n, len(op.Outputs()), !op.All, trees...)
	b.split(n, rows, op.Outputs(), changes, func(run record.Run) ([]routed, error) { return routeRun(run, op, conditions) })
	return err
}

// routeRun chooses the outputs of a run. A condition is evaluated only for the rows that may still go to its output.
func routeRun(run record.Run, op plan.Route, conditions []*term) ([]routed, error) {
	out := make([]routed, 0, len(run.At))
	taken, open := make([]bool, len(run.At)), column.AllRows(len(run.At))
	for k, t := range conditions {
		if len(open) == 0 {
			break
		}
		some := record.Run{Batch: run.Batch}
		for _, i := range open {
			some.At = append(some.At, run.At[i])
		}
		hits, err := t.program.Rows(some.Pick(t.need))
		if err != nil {
			return nil, err
		}
		for _, i := range hits {
			out, taken[open[i]] = append(out, routed{row: int(open[i]), output: k}), true
		}
		if !op.All {
			open = slices.DeleteFunc(open, func(i int32) bool { return taken[i] })
		}
	}
	for i := range taken {
		if !taken[i] && op.Otherwise != "" {
			out = append(out, routed{row: i, output: len(conditions)})
		}
	}
	return out, nil
}

func (b *calcBuilder) spread(n *plan.Node, op plan.Spread, rows Rows) error {
	by, err := n.Indexes(op.By)
	if err != nil {
		return err
	}
	changes, err := newChooser(n, len(op.To), false)
	if err != nil {
		return err
	}
	var turn atomic.Uint64
	b.split(n, rows, op.To, changes, func(run record.Run) ([]routed, error) {
		to := make([]routed, len(run.At))
		for i, at := range run.At {
			choice := turn.Add(1) - 1
			if len(by) > 0 {
				choice = hashColumns(Row{Batch: run.Batch, At: at}, by)
			}
			to[i] = routed{row: i, output: int(choice % uint64(len(op.To)))}
		}
		return to, nil
	})
	return nil
}

// hashColumns returns a hash of some columns of a row, which is the same in every process and version.
func hashColumns(r Row, by []int) uint64 {
	h := fnv.New64a()
	for _, i := range by {
		h.Write(append([]byte(r.Value(i).Text()), 0)) //nolint:errcheck // a hash takes all
	}
	x := h.Sum64()
	return x ^ x>>32
}
