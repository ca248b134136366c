package streamtest

import (
	"maps"
	"slices"

	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
)

// A rescale is that of a cluster that runs: the next subtasks begin as soon as the last barrier has
// passed those before them, most with the runner of one.
type rescale struct {
	old      []*worker
	passages map[*worker]subtask.HandoverReport
	slow     bool     // no file is written before they have begun
	writes   []func() // that wait for that
	awaiting []*worker
}

// rescale hands the job over to another plan. It returns when the checkpoint of that is complete.
func (c *cluster) rescale() {
	c.h.t.Helper()
	r := &rescale{old: c.workers, passages: map[*worker]subtask.HandoverReport{}, slow: c.rng.IntN(3) > 0}
	c.moving = r
	c.trigger()
	cp := c.open
	c.until(func() bool { return len(r.parts(cp)) == len(r.old) })
	c.at = cp.at
	c.begin(r.parts(cp))
	c.run(c.while())
	if c.chores, r.slow = append(c.chores, r.writes...), false; c.open == nil {
		r.arrive(cp)
	}
	c.until(func() bool { return c.open == nil })
	c.moving = nil
}

// parts returns what has come of each subtask: its part, or what it said when the barrier had passed.
func (r *rescale) parts(cp *checkpoint) []dataflow.Part {
	parts := slices.Clone(cp.parts)
	for _, w := range r.old {
		if p, ok := r.passages[w]; ok && !slices.ContainsFunc(cp.parts, func(p dataflow.Part) bool { return p.Subtask == w.id }) {
			parts = append(parts, p.Part)
		}
	}
	return parts
}

// await lets a subtask begin without its key groups, and with the runner of one that had some of them.
func (r *rescale) await(w *worker, cfg *subtask.Config) {
	cfg.Store, cfg.Awaited, r.awaiting = nil, new(subtask.Awaited), append(r.awaiting, w)
	for _, k := range w.c.rng.Perm(len(r.old)) {
		old := r.old[k]
		if p := r.passages[old]; p.HandedOver != nil && old.id.Chain == w.id.Chain && p.Part.Groups.Intersect(cfg.Groups).Len() > 0 {
			cfg.Awaited.HandedOver, p.HandedOver = p.HandedOver, nil
			r.passages[old] = p
			return
		}
	}
}

// arrive gives those that await them the rows of the checkpoint, each some time.
func (r *rescale) arrive(cp *checkpoint) {
	for _, w := range r.awaiting {
		w.later(func() {
			maps.Copy(w.rows, w.rowsOf(cp))
			w.m.Arrive(w)
		})
	}
	r.awaiting = nil
}

// Passed is of subtask.Effects.
func (w *worker) Passed(_ dataflow.Epoch, p subtask.HandoverReport) { w.c.moving.passages[w] = p }

// putsOff keeps the write of a subtask that the last barrier has passed, if that is to be slow.
func (r *rescale) putsOff(w *worker, write func()) bool {
	if r == nil || !r.slow {
		return false
	}
	_, passed := r.passages[w]
	if passed {
		r.writes = append(r.writes, write)
	}
	return passed
}
