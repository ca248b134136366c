package jobmanager

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/progress"
)

// This file estimates the progress of a rebuild, for the job's status. In a rebuild, a job computes a table again in a
// staging area, which replaces the old rows once the job has caught up.
//
// Only the sources upstream of the staged sinks count. The percentage is done / (done + lag), and the time left is that
// of the slowest source. No time is shown unless the lag of every such source is shrinking or zero.

// rebuildProgress returns Info.Rebuild, or nil if the job rebuilds nothing. i.Sinks and i.Operators must be filled in.
func (m *conditionMonitor) rebuildProgress(i *Info, now time.Time) *model.RebuildProgress {
	var p model.RebuildProgress
	var sinks []dataflow.OperatorID
	g, lacksWindows := &i.Plan.Graph, false
	for k := range g.Operators {
		op := &g.Operators[k]
		if model.Stages(op) || progress.IsStaged(i.Sinks[op.Name]) {
			table, _, _ := strings.Cut(op.Connector.Options["path"], "?") // a query may hold credentials
			table = cmp.Or(table, op.Connector.Options["switches"])
			sinks, p.Tables = append(sinks, op.Name), slices.Compact(append(p.Tables, table))
			p.AwaitsWatermark = p.AwaitsWatermark || i.Sinks[op.Name] == progress.AwaitsWatermark
			lacksWindows = lacksWindows || i.Sinks[op.Name] == progress.LacksWindows
		}
	}
	if sinks == nil || i.Phase.Terminal() {
		return nil
	}
	var lag, done int64
	var left time.Duration
	upstream, shrinks := g.Upstream(sinks...), true
	for _, o := range i.Operators {
		h := m.operators[o.Operator]
		if h == nil || !upstream[o.Operator] || g.Operator(o.Operator).Kind != dataflow.KindSource {
			continue
		}
		p.Read, lag = p.Read+o.Out, lag+h.backlog.lag
		c := g.Operator(o.Operator).Connector
		// Such a lag is an estimate from bytes, so the work that is done must be measured in the same way.
		if c != nil && model.LagsInBytes(c) {
			done += h.backlog.peak - h.backlog.lag
		} else {
			done += o.Out
		}
		own, known := h.backlog.timeLeft(now)
		left, shrinks = max(left, own), shrinks && known
	}
	p.Text = fmt.Sprintf("%d records read", p.Read)
	if model.Aligning(g) { // the sources are paused until they can be merged, so their lag means nothing
		p.Text += ", merging the sources"
		return &p
	}
	if done+lag > 0 {
		p.Percent = new(int(100 * done / (done + lag)))
		p.Text += fmt.Sprintf(" (%d%%)", *p.Percent)
	}
	switch {
	case p.AwaitsWatermark:
		p.Text += ", waiting for the idle timeout to close the windows that the old rows have"
	case lacksWindows:
		p.Text += ", lacking windows that the old rows have: if a job upstream is stopped, run it"
	case lag > 0 && shrinks:
		left = left.Truncate(time.Second) + time.Second
		p.SecondsLeft = new(int64(left.Seconds()))
		p.Text += fmt.Sprintf(", about %v left", left)
	}
	return &p
}

// progress returns the end of a sentence about a backlog that is shrinking, as that of a first load does, or "".
func (b *backlog) progress(now time.Time) string {
	left, shrinks := b.timeLeft(now)
	if !shrinks || b.lag == 0 {
		return ""
	}
	percent := 100 * (b.height - b.lag) / b.height
	return fmt.Sprintf(": %d%% read, about %v left", percent, left.Truncate(time.Second)+time.Second)
}

// top returns the recent sample with the largest lag.
func (b *backlog) top() readSample {
	return slices.MaxFunc(b.samples, func(x, y readSample) int { return cmp.Compare(x.lag, y.lag) })
}

// timeLeft extrapolates how the lag has shrunk since its recent maximum, so it allows for records that keep arriving.
func (b *backlog) timeLeft(now time.Time) (left time.Duration, known bool) {
	const longest = 365 * 24 * time.Hour
	if b.lag == 0 {
		return 0, true
	}
	top := b.top()
	if top.lag <= b.lag {
		return 0, false
	}
	return time.Duration(min(float64(now.Sub(top.at))*float64(b.lag)/float64(top.lag-b.lag), float64(longest))), true
}
