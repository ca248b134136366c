package job

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream/spi"
)

// This file detects a stalled checkpoint, and lets a handover (a rescale or an upgrade) go ahead without it.
//
// A handover needs a checkpoint, whose barrier a slow operator can hold for hours. With the user's consent, the attempt
// ends as if it had failed, and the next one starts from the last completed checkpoint. Consent is needed because
// external calls and at-least-once output are repeated.
//
// Invariant: a stall never makes a handover skip its checkpoint without consent, nor if a sink that the upgrade removes
// or moves needs it to publish its rows.

// StallAfter is the default of Times.Stall.
const StallAfter = 30 * time.Second

// StallCure tells users how to change a job whose checkpoint has stalled.
const StallCure = "with --from-last-checkpoint, weir upgrade, rescale and apply do not wait for it"

// SkipsCheckpoint is the text of the Note that a handover does not wait for a stalled checkpoint.
const SkipsCheckpoint = "the job is changed from its last completed checkpoint"

// sourceProgress is how far a governed source had read at its last report. Such a source reads up to a table version
// that the job manager sets for each epoch.
type sourceProgress struct{ version, rows int64 }

// trackProgress tells the coordinator when a governed source has advanced. Such a source reads its whole backlog
// before its barrier, so its checkpoint has neither stalled nor timed out while it does. That wait is bounded, because
// the source cannot read beyond its target.
func (c *checkpoints) trackProgress(r control.Report) {
	for i := range r.Operators {
		t := r.Governed(&r.Operators[i])
		if t == nil {
			continue
		}
		if c.sources == nil {
			c.sources = map[dataflow.OperatorID]sourceProgress{}
		}
		now := sourceProgress{t.Version, r.Operators[i].Out}
		if now != c.sources[t.Source] {
			c.sources[t.Source] = now
			c.step(checkpoint.Advanced{})
		}
	}
	if c.sorted != nil && c.sorted.advances(r, c.coord.Pending()) {
		c.step(checkpoint.Advanced{})
	}
}

// sortedOutput has the rows that each subtask which sorts its input had emitted at its last report.
type sortedOutput map[dataflow.SubtaskID]int64

// advances reports whether such a subtask has emitted rows while a barrier waits for it. Its checkpoint has then not
// stalled either: the sorted rows are bounded, but a join may turn each into very many.
func (s sortedOutput) advances(r control.Report, pending dataflow.Epoch) (advanced bool) {
	for _, o := range r.Operators {
		if o.Counts[spi.DeferredRows] > 0 { // only the first operator of a subtask sorts
			advanced = advanced || o.Barrier < pending && o.Out != s[o.Subtask]
			s[o.Subtask] = o.Out
		}
	}
	return advanced
}

// isSlow reports whether the pending epoch has waited for Times.Stall, even if its sources advance.
func (c *checkpoints) isSlow() bool { return c.coord.Waited(c.now) >= c.opts.Times.Stall }

// stalledEpoch returns the pending epoch if it is slow and no source advances, and otherwise 0.
func (c *checkpoints) stalledEpoch() dataflow.Epoch {
	if !c.isSlow() || c.coord.AdvancedWithin(c.now, c.opts.Times.Stall) {
		return 0
	}
	return c.coord.Pending()
}

// maySkipCheckpoint reports whether a handover is to go ahead without the pending checkpoint. The consent of a request
// that is queued behind it counts too, because that request would otherwise wait for the same checkpoint.
func (h *handover) maySkipCheckpoint(n *pendingHandover) bool {
	return h.checkpoints.isSlow() && n.isPrepared() && !n.trial && !h.stopper.isStopping() && !h.needsFlush(n) &&
		(n.fromLast || h.queuedFromLast())
}

func (h *handover) skipCheckpoint() {
	epoch := h.checkpoints.coordinator().Pending()
	h.log(Warn, SkipsCheckpoint, "stalled", epoch)
	reason := fmt.Sprintf("checkpoint %d has stalled, so %s", epoch, SkipsCheckpoint)
	h.attempt.end(outcome{phase: fsm.Restarting, reason: reason, immediate: true})
}

// explainStall gives the reason for a handover that has timed out behind a stalled checkpoint.
func (h *handover) explainStall(n *pendingHandover) string {
	cure := StallCure
	if h.needsFlush(n) {
		cure = "a sink that is removed or moved needs it to publish its rows, so keep that sink in this upgrade"
	}
	return "its checkpoint has stalled: " + cure
}
