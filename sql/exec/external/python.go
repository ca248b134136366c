package external

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/udf"
	"github.com/weirstream/weir/stream"
)

// This file makes operators wait for their Python user-defined functions. The calls themselves are part of a node's
// expressions (docs/rfc/20261230-python-functions.md). Loading a function may take long, so it happens in the
// background, and no row reaches the node before it has finished.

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
