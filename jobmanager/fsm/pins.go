package fsm

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
)

// PinEpoch keeps the newest committed checkpoint of a pipeline until one is taken after some time.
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

// Pinned reports whether an epoch is kept whatever retention says.
func (p *Pipeline) Pinned(e dataflow.Epoch) bool {
	rec := p.Record(e)
	return rec != nil && rec.PinnedUntil != 0 && rec.PinnedUntil > p.Latest().At
}
