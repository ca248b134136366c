package job

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// A handover needs a checkpoint, whose barrier a slow operator can hold for hours. With a user's consent it does
// without: the attempt ends as if it had failed, and the next one starts from the last completed checkpoint. Consent
// is needed because calls and at-least-once output are repeated.

// StallAfter is the default of Times.Stall.
const StallAfter = 30 * time.Second

// StallCure tells users how to change a job whose checkpoint has stalled.
const StallCure = "with --from-last-checkpoint, weir upgrade, rescale and apply do not wait for it"

// SkipsCheckpoint is the Note that a handover does not wait for a stalled checkpoint.
const SkipsCheckpoint = "the job is changed from its last completed checkpoint"

type sourceProgress struct{ version, rows int64 }

// noteAdvance tells the coordinator if a governed source has read on. Such a source reads its whole backlog before its
// barrier, so its checkpoint has neither stalled nor timed out while it does. It cannot read beyond its target.
func (d *Driver) noteAdvance(r control.Report) {
	for i := range r.Operators {
		t := r.Governed(&r.Operators[i])
		if t == nil {
			continue
		}
		if d.read == nil {
			d.read = map[dataflow.OperatorID]sourceProgress{}
		}
		now := (sourceProgress{t.Version, r.Operators[i].Out})
		if now != d.read[t.Source] {
			d.read[t.Source] = now
			d.step(checkpoint.Advanced{})
		}
	}
}

func (d *Driver) waitedLong() bool { return d.coord.Waited(d.now) >= d.opts.Times.Stall }

// Stalled returns the pending epoch if it has waited for Times.Stall without advancing, and otherwise 0.
func (d *Driver) Stalled() dataflow.Epoch {
	if !d.waitedLong() || d.coord.AdvancedWithin(d.now, d.opts.Times.Stall) {
		return 0
	}
	return d.coord.Pending()
}

// maySkipStalled reports whether a handover is to go ahead without the stalled checkpoint. The consent of a request
// that is queued behind it counts too.
func (d *Driver) maySkipStalled(n *handover) bool {
	consents := func(ev Event) bool {
		rescale, _ := ev.(Rescale)
		upgrade, _ := ev.(Upgrade)
		return rescale.FromLast || upgrade.FromLast
	}
	return d.waitedLong() && n.ready() && !n.trial && !d.stopping && !d.needsFlush(n) &&
		(n.fromLast || slices.ContainsFunc(d.held, consents))
}

// needsFlush reports whether a handover displaces a sink that may have rows which only a last checkpoint publishes.
func (d *Driver) needsFlush(n *handover) bool {
	return d.strands(n) || slices.ContainsFunc(d.job.Plan.Graph.Operators, func(op dataflow.Operator) bool {
		return Displaces(&n.job.Plan.Graph, op) && strings.HasPrefix(op.Connector.Kind, dataflow.FailoverKindPrefix)
	})
}

func (d *Driver) skipStalled() {
	d.note(Warn, SkipsCheckpoint, "stalled", d.coord.Pending())
	reason := fmt.Sprintf("checkpoint %d has stalled, so %s", d.coord.Pending(), SkipsCheckpoint)
	d.end(ending{phase: fsm.Restarting, reason: reason, atOnce: true})
}

// whyStalled explains a handover that has timed out behind a stalled checkpoint.
func (d *Driver) whyStalled(n *handover) string {
	cure := StallCure
	if d.needsFlush(n) {
		cure = "a sink that is removed or moved needs it to publish its rows, so keep that sink in this upgrade"
	}
	return "its checkpoint has stalled: " + cure
}
