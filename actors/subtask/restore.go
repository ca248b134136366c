package subtask

import (
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/offsets"
	"github.com/weirstream/weir/stream/spi"
)

// A Topology is a plan with what all its subtasks need to know about it. It is safe for concurrent use.
type Topology struct {
	*dataflow.PlanIndex
	reach    *dataflow.Hearing
	watchers map[dataflow.OperatorID][]dataflow.OperatorID
	sources  [][2]int // as Config.SourceRanges
	job      spi.Job  // nil before WithHooks

	microBatches bool // a source has the spi.MicroBatchHook
}

// NewTopology returns that of a plan, which must not change afterwards.
func NewTopology(plan *dataflow.Plan) *Topology {
	x := plan.Index()
	h := Hearing(plan)
	return &Topology{PlanIndex: x, reach: h, watchers: findWatchers(x, nil), sources: sourceRanges(plan, h)}
}

// Restore is Topology.Restore for a single subtask.
func Restore(plan *dataflow.Plan, s dataflow.SubtaskID, parts []dataflow.Part) (Config, error) {
	return NewTopology(plan).Restore(s, parts)
}

// PartsByChain returns for each chain the parts that have one of its operators or a source that it is aligned with,
// in their order.
func (t *Topology) PartsByChain(parts []dataflow.Part) map[dataflow.OperatorID][]dataflow.Part {
	by, last := map[dataflow.OperatorID][]dataflow.Part{}, map[*dataflow.Chain]*dataflow.Part{}
	for i := range parts {
		for _, op := range slices.Sorted(maps.Keys(parts[i].Operators)) {
			if t.Chain(op) == nil {
				continue
			}
			for _, user := range append([]dataflow.OperatorID{op}, t.Operator(op).AlignWith...) {
				c := t.Chain(user)
				if last[c] != &parts[i] {
					by[c.ID], last[c] = append(by[c.ID], parts[i]), &parts[i]
				}
			}
		}
	}
	return by
}

// Restore returns what a plan and the parts of a checkpoint decide of a subtask: its
// operators, each with what the former subtasks of that name left for it, and its
// channels. There are no parts on a fresh start, and those of a checkpoint are all that have
// its operators: they may have been cut into chains and key groups otherwise. The caller adds
// runners, readers, writers and routers, the store and the effects.
func (t *Topology) Restore(s dataflow.SubtaskID, parts []dataflow.Part) (Config, error) {
	plan, chain := t.Plan, t.Chain(s.Chain)
	c := Config{Subtask: s, Groups: t.Groups(s), KeyGroups: plan.KeyGroups, Finished: true}
	position := make(map[dataflow.OperatorID]int, len(chain.Operators))
	for i, name := range chain.Operators {
		position[name] = i
		prior := priorStatesOf(name, parts)
		op, err := prior.restore(t, chain, i, s.Index)
		if err != nil {
			return c, fmt.Errorf("operator %q: %w", name, err)
		}
		if i > 0 {
			e := plan.Graph.Edges[t.In(name)[0]]
			op.Parent, op.ParentPort, op.Port = position[e.From], e.Port, e.ToPort
		}
		op.Until = t.alignedOffsets(name, parts)
		c.Ops = append(c.Ops, op)
		c.Finished = c.Finished && len(prior) > 0 &&
			!slices.ContainsFunc(prior, func(f priorState) bool { return !f.finished })
	}
	c.JobClock, c.Clocked = t.restoredClock(chain, parts), t.Operator(chain.Operators[0]).Type == dataflow.ClockedType
	c.FeedsView, c.MicroBatches = t.microBatches || t.feedsView(chain), t.microBatches
	h := t.reach
	c.Sources, c.Source, c.Alike = h.Sources, h.Number(s), h.Alike(s.Chain)
	c.SourceRanges = t.sources
	for _, ch := range t.Inputs(s) {
		edge := plan.Edges[ch.Edge]
		upstream := h.Ear(dataflow.SubtaskID{Chain: edge.From, Index: ch.From})
		from := string(plan.Graph.Edges[edge.Edge].From)
		if t.Chain(edge.From).Parallelism > 1 {
			from = fmt.Sprintf("%s/%d", from, ch.From)
		}
		c.Ins = append(c.Ins, In{
			Channel: ch, From: from, Port: plan.Graph.Edges[edge.Edge].ToPort, Ear: upstream,
			Keyed: plan.Graph.Edges[edge.Edge].Exchange != dataflow.Broadcast,
		})
	}
	for _, ch := range t.Outputs(s) {
		n := len(c.Outs)
		if n > 0 && c.Outs[n-1].Edge == ch.Edge {
			c.Outs[n-1].Channels = append(c.Outs[n-1].Channels, ch)
			continue
		}
		edge := plan.Graph.Edges[plan.Edges[ch.Edge].Edge]
		out := Out{Edge: ch.Edge, Op: position[edge.From], Port: edge.Port, Exchange: edge.Exchange, Channels: []dataflow.ChannelID{ch}}
		if edge.Exchange == dataflow.Hash {
			p := t.Chain(plan.Edges[ch.Edge].To).Parallelism
			for g := range plan.KeyGroups {
				out.Owner = append(out.Owner, int32(dataflow.OwnerOf(g, plan.KeyGroups, p)))
			}
		}
		c.Outs = append(c.Outs, out)
	}
	return c, nil
}

// alignedOffsets returns spi.Env.Until for an operator.
func (t *Topology) alignedOffsets(name dataflow.OperatorID, parts []dataflow.Part) offsets.Offsets {
	sources := t.Operator(name).AlignWith
	if sources == nil {
		return nil
	}
	latest := offsets.Offsets{}
	for _, source := range sources {
		latest.Raise(offsets.In(parts, t.Operator(source)))
	}
	return latest
}

// priorStates are what the former subtasks of one operator left, by index.
type priorStates []priorState

type priorState struct {
	index    int
	finished bool // its input had ended
	state    dataflow.OpState
}

func priorStatesOf(name dataflow.OperatorID, parts []dataflow.Part) (prior priorStates) {
	for i := range parts {
		p := &parts[i]
		if st, ok := p.Operators[name]; ok {
			prior = append(prior, priorState{p.Subtask.Index, p.Finished, st})
		}
	}
	slices.SortFunc(prior, func(a, b priorState) int { return a.index - b.index })
	return prior
}

// restore makes operator i of the chain in the subtask of that index.
func (w priorStates) restore(t *Topology, chain *dataflow.Chain, i, index int) (Op, error) {
	g := &t.Plan.Graph
	name := chain.Operators[i]
	op := t.Operator(name)
	c := Op{Name: name, Parallelism: chain.Parallelism, Parent: -1, Outs: len(op.Outputs), Watermark: w.watermark()}
	for _, k := range t.Out(name) {
		c.Outs = max(c.Outs, g.Edges[k].Port+1)
	}
	if op.Kind == dataflow.KindSource || slices.Contains(t.watchers[name], name) {
		c.Watchers, c.PublishesWatermark = t.watchers[name], hasHook(t.job, name, spi.WatermarkHook)
	}
	switch op.Kind {
	case dataflow.KindSource:
		err := w.restoreSource(&c)
		return c, err
	case dataflow.KindSink:
		c.Writers = map[int][]byte{}
		for _, f := range w {
			c.Writers[f.index] = f.state.Writer
			rate := f.state.Rate
			if rate > 0 && (c.Rate == 0 || rate < c.Rate) {
				c.Rate = rate
			}
		}
	default:
		if index == 0 { // only the sum has a meaning
			c.Unmatched = w.unmatched()
		}
		if op.Keyed {
			c.Target = w.target()
		}
		if op.Type == spi.RetimerType {
			w.restoreRetimer(&c, index)
			return c, nil
		}
	}
	c.Extra, c.Loose = w.extra(index), w.inFlightRows(index, chain.Parallelism)
	return c, w.checkParallelism(chain.Parallelism)
}

// restoreSource collects the positions and watermarks of all splits, wherever they were read.
func (w priorStates) restoreSource(c *Op) error {
	c.Marks = map[string]int64{}
	if len(w) > 0 {
		c.Splits = []dataflow.SplitState{}
	}
	for _, f := range w {
		c.Splits = append(c.Splits, f.state.Splits...)
		m, err := ParseMarks(f.state.Extra)
		if err != nil {
			return err
		}
		maps.Copy(c.Marks, m)
	}
	return nil
}

// restoreRetimer gives a retimer the Extra of all former subtasks, and the watermark that it had made, even if it
// had not passed it on yet. At another parallelism that is the least of all.
func (w priorStates) restoreRetimer(c *Op, index int) {
	least := dataflow.MaxTime
	for _, f := range w {
		c.Extra = append(c.Extra, f.state.Extra...)
		made := f.state.Watermark
		if f.state.Target != 0 {
			made = max(made, f.state.Target)
		}
		if f.index == index || len(w) != c.Parallelism {
			least = min(least, made)
		}
	}
	if len(w) > 0 {
		c.Watermark = least
	}
}

// unmatched returns the retractions that have found no row in any of them.
func (w priorStates) unmatched() (n int64) {
	for _, f := range w {
		n += f.state.Unmatched
	}
	return max(n, 0)
}

// watermark is what all of them had reached.
func (w priorStates) watermark() int64 {
	if len(w) == 0 {
		return dataflow.MinTime
	}
	wm := dataflow.MaxTime
	for _, f := range w {
		wm = min(wm, f.state.Watermark)
	}
	return wm
}

// target is the watermark that some of them had reached or were reaching: they may
// have fired what ends by it, so none of their keys takes a row before. It holds for
// a keyed operator, each of whose subtasks hears from every sender.
func (w priorStates) target() int64 {
	wm := w.watermark()
	for _, f := range w {
		st := f.state
		if st.Watermark < dataflow.MaxTime { // one that has ended reached more than time
			wm = max(wm, st.Watermark)
			if st.Target != 0 {
				wm = max(wm, st.Target)
			}
		}
	}
	return wm
}

// checkParallelism refuses another parallelism where runners left something of their own: what
// is not a row of some key group has no new owner.
func (w priorStates) checkParallelism(parallelism int) error {
	if len(w) == 0 || len(w) == parallelism || w.hasSharedExtra() {
		return nil
	}
	for _, f := range w {
		if len(f.state.Extra) > 0 {
			return fmt.Errorf("it keeps something per subtask that is no keyed state, %d bytes of it in subtask %d, and cannot go on at parallelism %d what was left at %d: restore it at %d: %w",
				len(f.state.Extra), f.index, parallelism, len(w), len(w), spi.ErrStop)
		}
	}
	return nil
}

// hasSharedExtra tells that subtask 0 alone left something: it is the whole operator's, for
// each subtask that comes after.
func (w priorStates) hasSharedExtra() bool {
	for _, f := range w {
		if (f.index == 0) != (len(f.state.Extra) > 0) {
			return false
		}
	}
	return len(w) > 0
}

// inFlightRows deals out the rows that waited in former subtasks: those of one stay together
// and in order.
func (w priorStates) inFlightRows(index, parallelism int) (rows [][]byte) {
	for _, f := range w {
		if f.index%parallelism == index {
			rows = append(rows, f.state.Loose...)
		}
	}
	return rows
}

// extra is what the runner of the same index left, or what they share.
func (w priorStates) extra(index int) []byte {
	shared := w.hasSharedExtra()
	for _, f := range w {
		if f.index == index || shared && f.index == 0 {
			return f.state.Extra
		}
	}
	return nil
}
