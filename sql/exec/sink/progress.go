package sink

import (
	"slices"
	"time"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file lets the sink of a Delta table record its progress in event time, so that a job that reads the table can
// continue the watermark. It works out which columns the watermark bounds, and passes that to the sink as a hook.
//
// Hooks are not part of the stored graph. They are derived from the plan at each start, so jobs that earlier releases
// created record and follow watermarks too.

// timeHooks returns the hook that tells the sink of a node which columns its watermark bounds, if any.
func timeHooks(n *plan.Node) []stream.Hook {
	t := progress.Times{Lags: map[string]int64{}, Delay: n.WatermarkDelay().Microseconds()}
	for name, lag := range n.Inputs[0].Lags() {
		t.Lags[name] = lag.Microseconds()
	}
	if len(t.Lags) == 0 {
		return nil
	}
	timeouts := idleTimeouts(n, map[*plan.Node]bool{})
	// Timeouts is true only if no watermark upstream can stand still forever.
	t.Timeouts, t.LongestTimeout = !slices.Contains(timeouts, 0), slices.Max(append(timeouts, 0)).Microseconds()
	return []stream.Hook{spec.ProgressHook(t)}
}

// idleTimeouts returns, for each watermark that reaches a node, how long it stands still when its source is idle. The
// value 0 means forever.
func idleTimeouts(n *plan.Node, seen map[*plan.Node]bool) (all []time.Duration) {
	seen[n] = true
	if op, ok := n.Op.(plan.Scan); ok && op.Time != nil {
		return []time.Duration{max(op.Time.Idle, op.Time.FollowClock)}
	}
	if op, ok := n.Op.(plan.Watermark); ok && op.Assigns(n.Inputs[0]) {
		return []time.Duration{op.Idle}
	}
	for _, in := range n.Inputs {
		if !seen[in] {
			all = append(all, idleTimeouts(in, seen)...)
		}
	}
	return all
}

// recordProgress makes a Delta sink record its progress, if it reads a table or has the watermark of an SQL job. A sink
// that keeps rows across checkpoints records none, because its table is behind its watermark.
func (b *Builder) recordProgress(n *plan.Node, out *spec.Output, to *stream.Sink) {
	if b.Test || b.Replays || to.Kind != delta.Kind || to.Driver != nil || out.HeldBy != "" {
		return
	}
	var hooks []stream.Hook
	if b.SQL {
		hooks = timeHooks(n)
	}
	if hooks == nil && b.Endpoints.ReadsTable(n) {
		hooks = []stream.Hook{spec.ProgressHook(progress.Times{})}
	}
	to.Hooks = slices.Concat(to.Hooks, hooks)
}
