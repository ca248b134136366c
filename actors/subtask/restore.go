package subtask

import (
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/offsets"
	"github.com/weirstream/weir/stream/spi"
)

// This file computes the configuration of one subtask from the job's plan and from the parts of a checkpoint, where a
// part is the snapshot of one previous subtask. It redistributes all state except keyed state, which the store
// restores by key group. It corresponds to Flink's StateAssignmentOperation.
//
// State is matched by operator name, so parallelism and chaining may have changed since the checkpoint:
//
//	source positions, sink states   every subtask gets all of them, and the connector picks its own
//	watermark                       the minimum over the previous subtasks
//	target watermark (keyed only)   the maximum, which must be reached before the first row
//	layout of keyed state           the minimum
//	rows of asynchronous calls      previous subtask i goes to subtask i mod parallelism
//	other operator state (Extra)    to the same index, or to all subtasks if only subtask 0 had any
//	shared state                    matched by its own name, and every subtask gets all of it
//
// Invariant: a rescale never drops state silently. If operator state has no owner at the new parallelism, the restore
// is refused.

// A Topology is a plan with the indexes that all its subtasks share. It is safe for concurrent use.
type Topology struct {
	*dataflow.PlanIndex
	reach    *dataflow.Hearing // which source subtasks are upstream of each subtask
	watchers map[dataflow.OperatorID][]dataflow.OperatorID
	sources  [][2]int // as Config.SourceRanges
	job      spi.Job  // nil before WithHooks

	microBatches bool // a source has the spi.MicroBatchHook
}

// NewTopology indexes a plan, which must not change afterwards.
func NewTopology(plan *dataflow.Plan) *Topology {
	x := plan.Index()
	h := Hearing(plan)
	return &Topology{PlanIndex: x, reach: h, watchers: findWatchers(x, nil), sources: sourceRanges(plan, h)}
}

// Restore is Topology.Restore for a single subtask.
func Restore(plan *dataflow.Plan, s dataflow.SubtaskID, parts []dataflow.Part) (Config, error) {
	return NewTopology(plan).Restore(s, parts)
}

// PartsByChain returns the parts that each chain needs for its restore, in their original order. Those are the parts
// with one of its operators, or with a source that one of them is aligned with (dataflow.Operator.AlignWith). A chain
// with shared state gets all parts.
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
	for _, op := range t.Plan.Graph.Operators {
		if op.Shares != "" {
			by[t.Chain(op.Name).ID] = parts
		}
	}
	return by
}

// Restore returns the operators of subtask s with their restored state, and its channels. parts is empty on a fresh
// start, and otherwise includes all parts that have one of its operators. The caller adds the runners, readers,
// writers, routers, store and effects.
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
		op.restoreShared(t.Operator(name).Shares, parts, s.Index)
		c.Ops = append(c.Ops, op)
		// The chain has ended only if all previous subtasks of all its operators had. A new operator has never run.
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
		// The channels of one edge are adjacent, and share one Out.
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

// alignedOffsets returns the offsets at which an aligned source stops (spi.Env.Until): for each split, the latest
// restored position among the sources that it is aligned with. It returns nil for other operators.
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

// restoreShared gives the operator all pieces of its shared state, if it has one. Those of previous subtask i are owned
// by subtask i mod parallelism.
func (c *Op) restoreShared(name string, parts []dataflow.Part, index int) {
	if name == "" {
		return
	}
	c.Shares = name
	pieces := dataflow.SharedIn(parts, name)
	for _, i := range slices.Sorted(maps.Keys(pieces)) {
		if i%c.Parallelism == index {
			c.OwnShared = append(c.OwnShared, pieces[i]...)
		} else {
			c.OthersShared = append(c.OthersShared, pieces[i]...)
		}
	}
}

// priorStates are the checkpointed states of one operator in its previous subtasks, sorted by subtask index.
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

// restore returns operator i of the chain for the subtask with the given index.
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
		if index == 0 { // only the sum over all subtasks matters
			c.Unmatched = w.unmatched()
		}
		if op.Keyed {
			c.Target, c.Layout = w.target(), w.layout()
		}
		if op.Type == spi.RetimerType {
			w.restoreRetimer(&c, index)
			return c, nil
		}
	}
	c.Extra, c.Loose = w.extra(index), w.inFlightRows(index, chain.Parallelism)
	return c, w.checkParallelism(chain.Parallelism)
}

// restoreSource collects the positions and watermarks of all splits, whichever subtask read them.
func (w priorStates) restoreSource(c *Op) error {
	c.Marks = map[string]int64{}
	if len(w) > 0 {
		c.Splits = []dataflow.SplitState{} // nil would mean a fresh start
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

// restoreRetimer gives a watermark generator the Extra of all previous subtasks, and the watermark that it had
// generated, even if it had not forwarded that yet. At another parallelism, it gets the minimum over all subtasks.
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

// unmatched returns the number of retractions that have found no row, over all subtasks.
func (w priorStates) unmatched() (n int64) {
	for _, f := range w {
		n += f.state.Unmatched
	}
	return max(n, 0)
}

// layout returns the layout that the keys of all subtasks have at least.
func (w priorStates) layout() (least int) {
	for i, f := range w {
		if i == 0 || f.state.Layout < least {
			least = f.state.Layout
		}
	}
	return least
}

// watermark returns the watermark that all subtasks had reached.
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

// target returns the highest watermark that any subtask had reached or was advancing to. That subtask may have fired
// windows up to it, and a row that is accepted below it would open such a window again. Raising the watermark is safe
// for a keyed operator, because each of its subtasks receives from every sender.
func (w priorStates) target() int64 {
	wm := w.watermark()
	for _, f := range w {
		st := f.state
		if st.Watermark < dataflow.MaxTime { // the end of input is not a point in event time
			wm = max(wm, st.Watermark)
			if st.Target != 0 {
				wm = max(wm, st.Target)
			}
		}
	}
	return wm
}

// checkParallelism refuses another parallelism if the operator has state for each subtask that is not keyed.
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

// hasSharedExtra reports whether only subtask 0 has an Extra. That state belongs to the whole operator.
func (w priorStates) hasSharedExtra() bool {
	for _, f := range w {
		if (f.index == 0) != (len(f.state.Extra) > 0) {
			return false
		}
	}
	return len(w) > 0
}

// inFlightRows returns this subtask's share of the rows whose asynchronous calls were in flight. The rows of one
// previous subtask stay together and in order.
func (w priorStates) inFlightRows(index, parallelism int) (rows [][]byte) {
	for _, f := range w {
		if f.index%parallelism == index {
			rows = append(rows, f.state.Loose...)
		}
	}
	return rows
}

// extra returns the shared Extra, or else that of the previous subtask with the same index.
func (w priorStates) extra(index int) []byte {
	shared := w.hasSharedExtra()
	for _, f := range w {
		if f.index == index || shared && f.index == 0 {
			return f.state.Extra
		}
	}
	return nil
}
