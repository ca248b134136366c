package job

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// restorePoints decides which checkpoint an attempt or a failover region restores. That is the newest complete one,
// unless it has turned out to be corrupt.
//
// Falling back to an older checkpoint replays the input after it. Sinks would then write again what they may have
// committed with the corrupt one.
//
// Invariant: a fallback never duplicates exactly-once output. It is allowed only if the skipped epochs are known to
// have had no output, or if every sink accepts duplicates. Otherwise the job fails, and the user decides.
type restorePoints struct {
	*env
	skipped  map[dataflow.Epoch]bool // corrupt epochs that are passed over; replaced, never modified
	fallback dataflow.Epoch          // the epoch that takes their place
}

// newest returns the checkpoint to restore, or nil to start without state.
func (r *restorePoints) newest() *checkpoint.Ref { return r.pipe.RestoreRef(r.job, r.skipped) }

// uncommitted returns the complete epochs up to that one whose output may be uncommitted, oldest first.
func (r *restorePoints) uncommitted() []checkpoint.Ref { return r.pipe.Uncommitted(r.job, r.skipped) }

func (r *restorePoints) hasFallenBack() bool { return len(r.skipped) > 0 }

// skippedUnfinished returns the skipped epochs that are not finished, without any output. The coordinator finishes
// them, so that retention can drop them.
func (r *restorePoints) skippedUnfinished() (out []checkpoint.Unfinished) {
	for _, rec := range r.pipe.Epochs {
		if r.skipped[rec.Epoch] && !rec.Finished && !rec.Abandoned {
			out = append(out, checkpoint.Unfinished{Epoch: rec.Epoch})
		}
	}
	return out
}

// contentOf returns the restored epoch and the parts that subtasks are given for m, which may be nil.
func (r *restorePoints) contentOf(m *checkpoint.Manifest) (restored dataflow.Epoch, parts []dataflow.Part) {
	switch {
	case m != nil:
		return m.Committed(), m.Parts
	case r.job.Fresh: // sinks may have output of all earlier epochs, and must not refuse to start because of it
		return r.job.After, nil
	}
	return 0, nil
}

// fallBack skips the corrupt checkpoint from, or says why that is not safe. hadOutput says whether sinks may have
// prepared anything in it.
func (r *restorePoints) fallBack(from *checkpoint.Ref, hadOutput bool) error {
	if from == nil {
		return errors.New("there is no checkpoint to fall back from")
	}
	skipped := map[dataflow.Epoch]bool{from.Epoch: true}
	maps.Copy(skipped, r.skipped)
	j := r.job
	if from.Epoch <= j.After && !j.Elsewhere() { // the checkpoint before it may belong to another history
		return fmt.Errorf("epoch %d was taken by an earlier job: say with --restore which older one to go on from",
			from.Epoch)
	}
	// The savepoint that the job was submitted with is of no use if it is corrupt itself, or if the job ran on a
	// copy: the original belongs to someone else.
	to := r.pipe.RestoreRef(j, skipped)
	if to == nil || r.isDisposed(to) || to == j.Restore && (j.Adopt != 0 || skipped[to.Epoch]) {
		return fmt.Errorf("there is no checkpoint before epoch %d to fall back to", from.Epoch)
	}
	committed, next := "", to.Epoch+1
	for skipped[next] && next < from.Epoch { // earlier fallbacks have checked these
		next++
	}
	switch {
	case allSinksAcceptDuplicates(&j.Plan.Graph):
	case hadOutput:
		committed = fmt.Sprintf("epoch %d", from.Epoch)
	case next != from.Epoch: // an epoch in between is no longer kept, so its output is unknown
		committed = fmt.Sprintf("an epoch between %d and %d", to.Epoch, from.Epoch)
	}
	if committed != "" {
		return fmt.Errorf("%s may already be committed to a sink, so falling back to epoch %d would double its "+
			"output: restore the object, or start a savepoint of a copy of the tables", committed, to.Epoch)
	}
	r.skipped, r.fallback = skipped, to.Epoch
	// The entry keeps the fallback from being disposed of.
	r.propose(fsm.Command{FallBack: &fsm.FallBack{Job: j.ID, Attempt: j.Attempt, Epoch: to.Epoch}}, nil)
	r.log(Warn, "falling back to the checkpoint before", "corrupt", from.Epoch, "epoch", to.Epoch)
	return nil
}

// missesFallback reports whether the checkpoint that fallBack chose has been disposed of since. An attempt that
// restored from would then start without state, or before output that is committed.
func (r *restorePoints) missesFallback(from *checkpoint.Ref) bool {
	return r.hasFallenBack() && (from == nil || from.Epoch < r.fallback || r.isDisposed(from))
}

// isDisposed reports whether ref is the savepoint that the job started from, and has been dropped since. A sweep may
// then delete its objects at any time.
func (r *restorePoints) isDisposed(ref *checkpoint.Ref) bool {
	return ref == r.job.Restore && r.job.Adopt == 0 && r.pipe.Record(ref.Epoch) == nil
}

func allSinksAcceptDuplicates(g *dataflow.Graph) bool {
	return !slices.ContainsFunc(g.Operators, func(op dataflow.Operator) bool {
		if op.Kind != dataflow.KindSink {
			return false
		}
		guarantee := op.Connector.Options["guarantee"]
		return guarantee != "at_least_once" && guarantee != "none"
	})
}
