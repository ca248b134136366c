package job

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream/spi"
)

// This file protects output that sinks have not published yet when a job stops, is upgraded or starts from another
// point. There are two kinds: rows that a sink with a roll interval buffers across checkpoints, and prepared output
// whose commit is pending. Only the same sink, at the same path, can publish them later.
//
// Invariant: an upgrade of a running job that removes a sink or changes its path ("displaces" it) takes effect only
// when that sink can have no such output, or when the request says that the output is recomputed. Otherwise the job
// stays as it was.
//
// The simulation turns these rules off with failpoint.Publish, to check that it would detect the loss.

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

// canFlush reports whether barriers may ask for a flush. Only a test switches that off.
func canFlush() bool { return !failpoint.Off(failpoint.Publish) }

// removesSink reports whether the handover waits for its last checkpoint, and the next attempt lacks one of the sinks.
func (h *handover) removesSink() bool {
	n := h.pending
	return n != nil && n.finalizing && slices.ContainsFunc(h.job.Plan.Graph.Operators, func(op dataflow.Operator) bool {
		return op.Kind == dataflow.KindSink && n.job.Plan.Graph.Operator(op.Name) == nil
	})
}

// checkDisplacedSinks refuses an upgrade of a running job that displaces a sink which cannot publish its rows first.
func (h *handover) checkDisplacedSinks(next *dataflow.Graph) error {
	for _, op := range h.job.Plan.Graph.Operators {
		switch {
		case !Displaces(next, op) || failpoint.Off(failpoint.Publish):
		case slices.Contains(h.checkpoints.coordinator().FailingSinks(), op.Name):
			return fmt.Errorf("sink %q cannot commit its output now, and the new version removes it or changes its "+
				"path: repair the sink first, or give that output up with weir cancel and "+
				"weir run -n --allow-lost-output, under another name for the sink", op.Name)
		}
	}
	return nil
}

// strandsOutput reports whether a handover without a last checkpoint could leave a displaced sink's output unpublished.
func (h *handover) strandsOutput(n *pendingHandover) bool {
	return slices.ContainsFunc(h.job.Plan.Graph.Operators, func(op dataflow.Operator) bool {
		recomputed := n.recomputesRemoved && n.job.Plan.Graph.Operator(op.Name) == nil
		return !recomputed && Displaces(&n.job.Plan.Graph, op) && (Buffers(op) || h.checkpoints.isCommitting())
	})
}

// needsFlush reports whether a handover displaces a sink that may have rows which only a last checkpoint publishes.
func (h *handover) needsFlush(n *pendingHandover) bool {
	return h.strandsOutput(n) || slices.ContainsFunc(h.job.Plan.Graph.Operators, func(op dataflow.Operator) bool {
		return Displaces(&n.job.Plan.Graph, op) && strings.HasPrefix(op.Connector.Kind, dataflow.FailoverKindPrefix)
	})
}

// repairsSink reports whether a handover changes the options of a sink that cannot commit. It must not wait for that
// commit, which the new version repeats.
func (h *handover) repairsSink(n *pendingHandover) bool {
	isChanged := func(sink dataflow.OperatorID) bool {
		was, now := h.job.Plan.Graph.Operator(sink), n.job.Plan.Graph.Operator(sink)
		return was.Connector != nil &&
			(!maps.Equal(was.Connector.Options, now.Connector.Options) || !maps.Equal(h.job.Settings, n.job.Settings))
	}
	return !h.strandsOutput(n) && slices.ContainsFunc(h.checkpoints.coordinator().FailingSinks(), isChanged)
}

// abandonedEpoch returns spi.Env.Abandoned for an attempt that restores m, which may be nil. That is the last epoch of
// the pipeline's earlier jobs if the attempt does not continue from there, and otherwise 0.
func abandonedEpoch(j *fsm.Job, pipe *fsm.Pipeline, m *checkpoint.Manifest) dataflow.Epoch {
	last := min(pipe.Completed, j.After)
	continues := m != nil && m.Epoch != j.Adopt && (!j.Elsewhere() || m.Epoch >= last)
	if continues || failpoint.Off(failpoint.Publish) {
		return 0
	}
	return last
}
