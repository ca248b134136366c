package driver

import (
	"cmp"
	"context"
	"slices"

	delta "github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	stored "github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/offsets"
	"github.com/weirstream/weir/internal/progress"
)

// ready reports whether a staged build is to be published. It replaces rows only when it has read all that they
// reflect, and has emitted the windows that they have. One that was built beside the old view has reached a round
// already.
func (c *committer) ready(ctx context.Context, cp *checkpoint) (_ bool, err error) {
	c.stagedResult.Store(progress.Staged)
	beside := c.staging.record.Staged
	if cp.partial || cp.unaligned && !beside {
		return false, nil
	}
	if c.main == nil || c.main.record.Build == "" && c.main.snap.NumFiles() == 0 {
		return !c.Staged, nil
	}
	reached := cp.caughtUp
	if !reached && beside && !c.Staged {
		reached, err = c.reachedOldPositions(ctx, cp)
	}
	if !reached {
		return false, err
	}
	c.oldWatermark = cmp.Or(c.oldWatermark, c.main.record.Watermark)   // an old view that runs may stay ahead
	followed := c.main.snap.NumFiles() == 0 && cp.progress.Lags != nil // readers of an empty view keep its watermark
	if c.oldWatermark != nil && (followed || spec.HasHook(c.env, view.EventTimeHook)) {
		c.stagedResult.Store(delta.WatermarkResult(cp.handles, *c.oldWatermark))
	}
	return !c.Staged && delta.MayReplace(&c.env.Connector, c.stagedResult.Load().(string)), nil
}

// reachedOldPositions reports whether no source is known to be before the position that the view has in its input.
func (c *committer) reachedOldPositions(ctx context.Context, cp *checkpoint) (bool, error) {
	if c.main.record.Build == "" {
		return true, nil
	}
	old, err := c.main.record.ReadInputs(ctx, c.store)
	if err != nil {
		return false, err
	}
	for _, was := range old {
		for _, now := range cp.inputs {
			same := now.Connector == was.Connector && slices.Equal(now.Datasets, was.Datasets)
			if same && offsetsOf(now).Behind(offsetsOf(was)) > 0 {
				return false, nil
			}
		}
	}
	return true, nil
}

func offsetsOf(in stored.Input) offsets.Offsets {
	var splits []dataflow.SplitState
	for _, s := range in.Splits {
		splits = append(splits, dataflow.SplitState{Split: s.Name, Position: s.Position})
	}
	return offsets.Of(in.Connector, splits)
}
