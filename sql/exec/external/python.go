package external

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/udf"
	"github.com/weirstream/weir/stream"
)

// This file makes operators wait for their Python user-defined functions. The calls themselves are part of a node's
// expressions. Loading a function may take long, so it happens in the background, and no row reaches the node before it
// has finished.
//
// A subtask's turn waits for each call. That wait is computation on the same machine, so the two together use one
// processor. An asynchronous operator, as in Spark and Flink, would have these drawbacks:
//   - Calls would be lifted out of CASE, AND and coalesce, and then run for rows that the guard excludes.
//   - Join conditions and row patterns would each need a rewrite, and the handling of bad rows would exist twice.
//   - Rows in flight would be state, which an upgrade must carry and a rescale may reorder.
//
// A function that hangs holds the turn for three timeouts, but heartbeats do not depend on turns, and stopping the
// attempt kills the process. A function counts as deterministic only if it is declared so. Otherwise a retraction with
// a different result would leave a stale row, and nothing would report it.

// AwaitPython replaces each stream of in by one that is under backpressure until the Python functions are loaded. It
// does nothing for a node that calls none.
func (b *Builder) AwaitPython(n *plan.Node, in []Rows) error {
	if len(b.Functions) == 0 {
		return nil
	}
	called := b.Functions.CalledBy(plan.Exprs(n.Op))
	if called == nil {
		return nil
	}
	if len(n.Inputs) == 0 {
		return fmt.Errorf("the Python function %s cannot be called in an event time, a watermark or VALUES: call it in a query or a step", called[0].Name)
	}
	// Load the functions of the whole plan, because functions with the same files share their processes.
	var all udf.Bundle
	for _, other := range b.Plan.Nodes {
		all = all.With(b.Functions.CalledBy(plan.Exprs(other.Op))...)
	}
	b.StopTrial()
	for i := range in {
		name := fmt.Sprint(n.Name, " python ", i+1)
		in[i] = stream.Await(in[i], name, func(ctx context.Context) error { return b.Python.Prepare(ctx, name, all) })
	}
	return nil
}
