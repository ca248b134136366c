package subtask

import "github.com/weirstream/weir/stream/spi"

// This file replays dead letters: on a user's request, records that an operator once rejected are given to it again
// when a new attempt (execution) of the job starts.
//
// Invariant: a subtask processes its replays before any input and any barrier. Every checkpoint of its attempt
// therefore contains all of them, and the job manager repeats them only for an attempt that starts from an earlier
// checkpoint. Each letter thus takes effect exactly once.

// A Replay is a dead letter that goes back to an operator of the chain.
type Replay struct {
	Op int // index in Config.Ops
	spi.Replayed
}

// replay emits the row that marks the next dead letter as replayed, and queues its record for the operator. Queued
// rows are drained before a barrier, so both belong to the same checkpoint.
func (m *Machine) replay() {
	r := m.cfg.Replays[0]
	m.cfg.Replays[0] = Replay{}
	m.cfg.Replays = m.cfg.Replays[1:]
	o := m.ops[r.Op]
	o.host.Send(r.Port, r.Marks)
	if r.Row != nil {
		m.port = r.Input
		o.waiting.add(r.Row, 0, true)
	}
}
