package jobmanager

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
	"github.com/weirstream/weir/stream/spi"
)

// This file keeps a submission from silently losing output. A completed checkpoint may have output that is not visible
// yet: transactions that a sink has prepared but not committed, or rows that a sink buffers across checkpoints.
// Normally the next job restores the checkpoint and publishes that output. It is lost in two cases:
//
//   - The new job restores the checkpoint, but no longer has the sink.
//   - The new job starts elsewhere, and the input cannot be read again because its source is non-replayable.
//
// Such a submission is refused, unless the user passes --allow-lost-output.

// checkUnpublished refuses a submission that would lose output of the pipeline's complete checkpoints. from is the
// checkpoint that it restores, or nil. The driver of a running job makes its own check, at the handover.
func (m *Manager) checkUnpublished(ctx context.Context, s *Submission, p *fsm.Pipeline, from *checkpoint.Ref) error {
	if p == nil || s.LoseOutput || failpoint.Off(failpoint.Publish) {
		return nil
	}
	live := m.Live(p.Name)
	if live != nil && (live.Phase == fsm.Running || s.Replaces == "") {
		return nil
	}
	// own says that from is one of this pipeline's checkpoints.
	own := from != nil && p.Record(from.Epoch) != nil && p.Record(from.Epoch).Ref == *from
	for _, rec := range p.Epochs {
		newest := rec.Epoch == p.Completed
		// The newest checkpoint counts even if it is committed, because its sinks may buffer rows.
		if rec.Abandoned || rec.Finished && !newest {
			continue
		}
		man, err := m.objects().Load(ctx, rec.Ref)
		if errors.As(err, new(*checkpoint.CorruptError)) || errors.Is(err, objstore.ErrNotFound) {
			continue // no job could publish its output
		}
		if err != nil {
			return fmt.Errorf("checkpoint %d may have unpublished output, and cannot be read: %w: "+
				"try again, or pass --allow-lost-output to weir run", rec.Epoch, err)
		}
		continues := own && rec.Epoch <= from.Epoch
		if !continues && (s.Consumes == nil || !slices.ContainsFunc(man.Plan.Graph.Operators, s.Consumes)) {
			continue // the job reads that input again
		}
		// A journal usually lacks the record that the views have committed the newest checkpoint, so this is only a
		// warning.
		if s.tookOver && !rec.Finished && p.MayFinishLate(man) {
			m.opts.Log.Warn("a view that this job does not continue may lack the changes of the last checkpoint",
				"pipeline", p.Name, "epoch", rec.Epoch)
			rec.Finished = true
		}
		for _, op := range man.Plan.Graph.Operators {
			prepared, buffered := outputOf(man, op)
			prepared, buffered = prepared && !rec.Finished, buffered && newest
			switch {
			case continues && (prepared || buffered) && s.Graph.Operator(op.Name) == nil:
				return unpublishedError(op.Name, rec.Epoch, "the new version has no such sink")
			case !continues && (prepared || buffered && job.Displaces(&s.Graph, op)):
				return unpublishedError(op.Name, rec.Epoch, "their input cannot be read again")
			}
		}
	}
	return nil
}

// abandonedQueues warns of the removed sinks that may have queued rows. A checkpoint does not say whether they have.
func abandonedQueues(was, now *dataflow.Graph) (warnings []string) {
	for _, op := range was.Operators {
		if op.Connector != nil && strings.HasPrefix(op.Connector.Kind, dataflow.FailoverKindPrefix) &&
			now.Operator(op.Name) == nil {
			warnings = append(warnings, fmt.Sprintf("if sink %q was down when its job ended, its queued rows stay in "+
				"the lake's outbox until the pipeline runs with that sink again", op.Name))
		}
	}
	return warnings
}

func unpublishedError(sink dataflow.OperatorID, epoch dataflow.Epoch, why string) error {
	return fmt.Errorf("sink %q has pending rows of checkpoint %d, and %s: resume the job with that sink first, "+
		"which publishes them, or give them up with weir run --allow-lost-output", sink, epoch, why)
}

// outputOf reports whether a checkpoint has prepared output of a sink, and whether it has rows that the sink buffers.
func outputOf(m *checkpoint.Manifest, sink dataflow.Operator) (prepared, buffered bool) {
	for _, part := range m.Parts {
		buffered = buffered || job.Buffers(sink) && spi.HoldsRows(part.Operators[sink.Name].Writer)
		prepared = prepared || slices.ContainsFunc(part.Commits, func(h dataflow.CommitHandle) bool {
			return h.Sink == sink.Name && h.Seq != spi.ProgressSeq
		})
	}
	return prepared, buffered
}
