package subtask

import (
	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/dataflow"
)

// This file shuts a subtask down in order when all its inputs have ended, as in a bounded job:
//
//	running --inputs have ended--> ending --all operators done--> ended --last output committed--> finished
//
// In the phase ending, the watermark dataflow.MaxTime travels down the chain. Each operator fires its remaining
// timers and runs End before it forwards that watermark, so the rows that End emits are never late for its children.
//
// Invariant: a subtask with a sink does not report that it has finished until a checkpoint has committed the sink's
// last rows.

// maybeBeginEnd enters the phase ending if all inputs have ended.
func (m *Machine) maybeBeginEnd() {
	if m.align.Live() > 0 || m.phase != running {
		return
	}
	// No input will deliver a barrier any more, so a checkpoint that was triggered is due without one.
	m.dueEpoch = max(m.dueEpoch, m.triggeredEpoch)
	if m.awaitsClock() {
		return
	}
	m.phase = ending
	m.ops[0].setWatermark(dataflow.MaxTime)
}

// callEnd calls End of an operator that has received the last watermark. It reports whether the operator is done, and
// is called again if not.
func (o *op) callEnd() bool {
	if o.ended || o.cfg.Runner == nil {
		o.ended = true
		return true
	}
	o.m.endBegun = true
	was := o.m.enter(o.i)
	done, err := o.cfg.Runner.End()
	o.m.leave(was)
	if err != nil {
		o.m.fail(o.i, err)
		return false
	}
	o.ended = done
	return done
}

// sendEnd sends the end of input downstream. It runs when every operator is done and no row is left in the chain.
func (m *Machine) sendEnd() bool {
	for _, e := range m.outs {
		e.broadcast(channel.Item{Kind: channel.End})
	}
	m.phase = ended
	m.dueEpoch = max(m.dueEpoch, m.triggeredEpoch)
	for _, o := range m.ops {
		if o.cfg.Writer != nil && !o.writer.preparedLast {
			m.fx.Ended(true) // a checkpoint has yet to commit this sink's last rows
			return true
		}
	}
	m.phase = finished
	m.fx.Ended(false)
	return true
}
