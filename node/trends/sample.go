package trends

import (
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
)

// counters are those of a job at its last sample.
type counters struct {
	restarts int
	at       time.Time // of in and out; zero if no subtask has reported yet
	in, out  int64
}

// sample returns the figures of a job. Its rates are the means since the counters before, which may be nil, so that a
// burst between two samples counts.
func sample(j *jobmanager.Info, before *counters, now time.Time) (Point, counters) {
	p, next := NewPoint(now), counters{restarts: j.Restarts}
	f := &p.Figures
	if f[Restarts] = 0; before != nil {
		f[Restarts] = float32(j.Restarts - before.restarts)
	}
	for _, c := range slices.Backward(j.Checkpoints) {
		if c.Status == "completed" || c.Status == "finished" {
			f[Checkpoint] = float32(c.Duration.Seconds())
			break
		}
	}
	if len(j.Operators) == 0 {
		return p, next
	}
	t := jobmanager.TotalsOf(j)
	next.at, next.in, next.out = now, t.In, t.Out
	if before != nil && !before.at.IsZero() && now.After(before.at) && t.In >= before.in && t.Out >= before.out {
		seconds := now.Sub(before.at).Seconds()
		t.InRate, t.OutRate = float64(t.In-before.in)/seconds, float64(t.Out-before.out)/seconds
	}
	f[RowsIn], f[RowsOut] = float32(t.InRate), float32(t.OutRate)
	if t.Lag != nil {
		f[Lag] = float32(*t.Lag)
	}
	if j.Watermark > 0 && j.Watermark != dataflow.MaxTime {
		f[WatermarkLag] = float32(max(0, now.Sub(time.UnixMicro(j.Watermark)).Seconds()))
	}
	f[Load], f[Backpressured], f[StateBytes] = 0, 0, 0
	for _, o := range j.Operators {
		f[Load], f[Backpressured] = max(f[Load], float32(o.Busy)), max(f[Backpressured], float32(o.Held))
		f[StateBytes] += float32(o.State)
	}
	return p, next
}
