package book

import (
	"slices"
	"sort"
)

// Intervals records which data intervals of a DAG have had a run. Each
// element is the start and the end of a stretch of time in microseconds. The stretches are sorted
// and do not touch, so a schedule that has never missed a run needs only one.
type Intervals [][2]int64

// maxStretches bounds the size of Intervals. Beyond it, the oldest gap counts as having run:
// repeating an interval unasked does more harm than reporting that it has run.
const maxStretches = 1000

// Covers reports whether the whole interval from start to end has run.
func (v Intervals) Covers(start, end int64) bool {
	i := sort.Search(len(v), func(i int) bool { return v[i][1] >= end })
	return i < len(v) && v[i][0] <= min(start, end-1)
}

// Reached returns the end of the last stretch that starts before an instant, if there is one.
func (v Intervals) Reached(before int64) (int64, bool) {
	i := sort.Search(len(v), func(i int) bool { return v[i][0] >= before })
	if i == 0 {
		return 0, false
	}
	return v[i-1][1], true
}

// with returns v with one more interval. It does not change v, so readers may keep that.
func (v Intervals) with(start, end int64) Intervals {
	start = min(start, end-1)
	from := sort.Search(len(v), func(i int) bool { return v[i][1] >= start })
	to := sort.Search(len(v), func(i int) bool { return v[i][0] > end })
	if from < to {
		start, end = min(start, v[from][0]), max(end, v[to-1][1])
	}
	out := slices.Concat(v[:from], Intervals{{start, end}}, v[to:])
	if len(out) > maxStretches {
		out[1][0] = out[0][0]
		out = out[1:]
	}
	return out
}

// HasRun reports whether an interval of a DAG has had a run, even if the history no longer has it.
func (s *State) HasRun(dag string, start, end int64) bool {
	return s.DAGs[dag].Ran.Covers(start, end) || s.Runs[Key(dag, RunOf(end))] != nil
}

// record notes the interval of a run that the schedule or a backfill has started.
func (d *DAG) record(r *Run) {
	if r.Kind == Scheduled || r.Kind == Backfills {
		d.Ran = d.Ran.with(r.Start, r.End)
	}
}
