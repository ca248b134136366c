package fsm

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
)

// This file implements pins. A pin exempts a checkpoint from retention for some time, so that state which cannot be
// computed again from the inputs stays available. Only a checkpoint whose output is committed is pinned.

// PinEpoch pins the newest committed checkpoint of a pipeline until a checkpoint completes at or after Until. The
// result has the pinned epoch, or 0 if there is none.
type PinEpoch struct {
	Pipeline dataflow.Pipeline `json:"pipeline"`
	Until    int64             `json:"until_us"`
}

func (m *Machine) pinEpoch(c *PinEpoch) Result {
	p, err := m.findPipeline(c.Pipeline)
	if err != nil {
		return Result{Err: err}
	}
	for i := range slices.Backward(p.Epochs) {
		rec := &p.Epochs[i]
		if rec.Finished && !rec.Abandoned {
			rec.PinnedUntil = c.Until
			return Result{Epoch: rec.Epoch}
		}
	}
	return Result{}
}

// Pinned reports whether an epoch is exempt from retention. The state machine has no clock, so the time of the newest
// checkpoint stands for the present.
func (p *Pipeline) Pinned(e dataflow.Epoch) bool {
	rec := p.Record(e)
	return rec != nil && rec.PinnedUntil != 0 && rec.PinnedUntil > p.Latest().At
}
