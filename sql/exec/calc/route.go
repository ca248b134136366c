package calc

import (
	"hash/fnv"
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file has the stateless operators with several outputs, which are like Flink's side outputs:
//   - Route sends a row to the first output whose condition is true, or with All to every such output. Rows that match
//     none go to the output Otherwise, or are dropped if there is none.
//   - Spread sends each row to exactly one output, round-robin or by a hash of some columns.
//
// Both record their output streams in Builder.Outputs, where the plan.Branch nodes downstream find them.

// addMultiOutput adds an operator with several outputs. The last one is its main output, and the others are side
// outputs. choose assigns the rows of a run to outputs.
func (b *Builder) addMultiOutput(
	n *plan.Node, rows Rows, outputs []string, changes *operator.ChangeRouter,
	choose func(run record.Run) ([]operator.RoutedRow, error),
) {
	var tags []*stream.Tag[Row]
	var uses []stream.Use
	for i, name := range outputs[:len(outputs)-1] {
		tags = append(tags, stream.NewTag[Row](name))
		uses = append(uses, tags[i])
	}
	main := b.ProcessRuns(rows, n.Name, func(out stream.Emitter[Row], rows []Row, from int, run record.Run) error {
		own := rows[from : from+len(run.At)]
		all, err := choose(run)
		// In an upsert stream, an update or a delete also goes to the outputs that may have the old row of its key.
		all, err = changes.Complete(own, all, err)
		for _, r := range all {
			out.For(from + r.Index)
			if r.Output < len(tags) {
				tags[r.Output].Emit(out, r.Of(own))
			} else {
				out.Emit(r.Of(own))
			}
		}
		return err
	}, uses...)
	b.Outputs[n] = map[string]Rows{outputs[len(tags)]: main}
	for i, tag := range tags {
		b.Outputs[n][outputs[i]] = stream.Side(main, tag)
	}
}

// AddRoute adds the operator that sends rows to outputs by conditions, and records the streams in Outputs.
func (b *Builder) AddRoute(n *plan.Node, op plan.Route, rows Rows) error {
	trees := plan.Exprs(op)
	conditions, err := operator.CompileAll(trees, n.Schema)
	if err != nil {
		return err
	}
	changes, err := operator.NewChangeRouter(n, len(op.Outputs()), !op.All, trees...)
	b.addMultiOutput(n, rows, op.Outputs(), changes, func(run record.Run) ([]operator.RoutedRow, error) {
		return routeRun(run, op, conditions)
	})
	return err
}

// routeRun chooses the outputs of a run. A condition is evaluated only for the rows that may still go to its output.
func routeRun(run record.Run, op plan.Route, conditions []*operator.Term) ([]operator.RoutedRow, error) {
	out := make([]operator.RoutedRow, 0, len(run.At))
	matched, candidates := make([]bool, len(run.At)), column.AllRows(len(run.At))
	for k, t := range conditions {
		if len(candidates) == 0 {
			break
		}
		subset := record.Run{Batch: run.Batch}
		for _, i := range candidates {
			subset.At = append(subset.At, run.At[i])
		}
		hits, err := t.Program.Rows(subset.Pick(t.Reads))
		if err != nil {
			return nil, err
		}
		for _, i := range hits {
			out, matched[candidates[i]] = append(out, operator.RoutedRow{Index: int(candidates[i]), Output: k}), true
		}
		if !op.All {
			candidates = slices.DeleteFunc(candidates, func(i int32) bool { return matched[i] })
		}
	}
	for i := range matched {
		if !matched[i] && op.Otherwise != "" {
			out = append(out, operator.RoutedRow{Index: i, Output: len(conditions)})
		}
	}
	return out, nil
}

// AddSpread adds the operator that distributes rows round-robin or by a hash, and records the streams in Outputs.
func (b *Builder) AddSpread(n *plan.Node, op plan.Spread, rows Rows) error {
	by, err := n.Indexes(op.By)
	if err != nil {
		return err
	}
	changes, err := operator.NewChangeRouter(n, len(op.To), false)
	if err != nil {
		return err
	}
	// The subtasks in a process share the counter. It is not checkpointed.
	var counter atomic.Uint64
	b.addMultiOutput(n, rows, op.To, changes, func(run record.Run) ([]operator.RoutedRow, error) {
		to := make([]operator.RoutedRow, len(run.At))
		for i, at := range run.At {
			choice := counter.Add(1) - 1
			if len(by) > 0 {
				choice = hashColumns(Row{Batch: run.Batch, At: at}, by)
			}
			to[i] = operator.RoutedRow{Index: i, Output: int(choice % uint64(len(op.To)))}
		}
		return to, nil
	})
	return nil
}

// hashColumns returns a hash of some columns of a row, which is the same in every process and version.
func hashColumns(r Row, by []int) uint64 {
	h := fnv.New64a()
	for _, i := range by {
		h.Write(append([]byte(r.Value(i).Text()), 0)) //nolint:errcheck // writing to a hash cannot fail
	}
	x := h.Sum64()
	return x ^ x>>32
}
