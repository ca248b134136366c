package job

import (
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/stream/spi"
)

// This file decides what happens to unpublished output when a job stops, changes or starts from another point.

// Buffers reports whether an operator is a sink whose writers keep rows across checkpoints.
func Buffers(op dataflow.Operator) bool {
	return op.Kind == dataflow.KindSink && op.Connector != nil && op.Connector.Options[spi.RollIntervalOption] != ""
}

func buffersRows(g *dataflow.Graph) bool { return slices.ContainsFunc(g.Operators, Buffers) }

// Displaces reports whether a graph removes a sink or changes its path, so that it cannot reach the sink's files.
func Displaces(g *dataflow.Graph, sink dataflow.Operator) bool {
	if sink.Kind != dataflow.KindSink || sink.Connector == nil {
		return false
	}
	now := g.Operator(sink.Name)
	return now == nil || now.Connector == nil || now.Connector.Options["path"] != sink.Connector.Options["path"]
}

// canFlush reports whether barriers may ask for a flush. A node of an older release would refuse such a frame.
func (d *Driver) canFlush() bool {
	return (len(d.placed) == 1 || d.sameBuild(d.placed)) && !failpoint.Off(failpoint.Publish)
}

// flushOf returns what an epoch asks of the sinks.
func (d *Driver) flushOf(t checkpoint.Trigger) spi.Flush {
	removed := func(op dataflow.Operator) bool {
		return op.Kind == dataflow.KindSink && d.next.job.Plan.Graph.Operator(op.Name) == nil
	}
	switch g := &d.job.Plan.Graph; {
	case !t.Last && d.opening != checkpoint.Savepoint, !d.canFlush():
	case t.Last && d.handing() && slices.ContainsFunc(g.Operators, removed):
		return spi.FlushQueues
	case buffersRows(g):
		return spi.FlushWriters
	}
	return spi.FlushNone
}

// checkDisplaced refuses an upgrade of a running job that displaces a sink which cannot publish its rows first.
func (d *Driver) checkDisplaced(next *dataflow.Graph) error {
	for _, op := range d.job.Plan.Graph.Operators {
		switch {
		case !Displaces(next, op) || failpoint.Off(failpoint.Publish):
		case slices.Contains(d.coord.FailingSinks(), op.Name):
			return fmt.Errorf("sink %q cannot commit its output now, and the new version removes it or changes its "+
				"path: repair the sink first, or give that output up with weir cancel and "+
				"weir run -n --allow-lost-output, under another name for the sink", op.Name)
		case Buffers(op) && !d.canFlush():
			return fmt.Errorf("sink %q cannot publish its buffered rows while the job's nodes run different builds: "+
				"upgrade to a version without roll_interval first, and then remove the sink or change its path", op.Name)
		}
	}
	return nil
}

// strands reports whether a handover without a last checkpoint could leave output of a displaced sink unpublished.
func (d *Driver) strands(n *handover) bool {
	return slices.ContainsFunc(d.job.Plan.Graph.Operators, func(op dataflow.Operator) bool {
		recomputed := n.recomputesRemoved && n.job.Plan.Graph.Operator(op.Name) == nil
		return !recomputed && Displaces(&n.job.Plan.Graph, op) && (Buffers(op) || d.committing())
	})
}

// repairs reports whether a handover changes the options of a sink that cannot commit. It must not wait for that
// commit, which the new version repeats.
func (d *Driver) repairs(n *handover) bool {
	return !d.strands(n) && slices.ContainsFunc(d.coord.FailingSinks(), func(sink dataflow.OperatorID) bool {
		was, now := d.job.Plan.Graph.Operator(sink), n.job.Plan.Graph.Operator(sink)
		return was.Connector != nil &&
			(!maps.Equal(was.Connector.Options, now.Connector.Options) || !maps.Equal(d.job.Settings, n.job.Settings))
	})
}

// abandoned returns spi.Env.Abandoned for an attempt that restores m, which may be nil.
func (d *Driver) abandoned(m *checkpoint.Manifest) dataflow.Epoch {
	j := d.job
	last := min(d.pipe.Completed, j.After)
	continues := m != nil && m.Epoch != j.Adopt && (!j.Elsewhere() || m.Epoch >= last)
	if continues || failpoint.Off(failpoint.Publish) {
		return 0
	}
	return last
}
