package subtask

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file collects the metrics of one subtask for the job's status and the web console: row counts, watermarks, queue
// lengths, memory, and what the subtask is waiting for. The result is a copy of the state between two turns. Collecting
// it moves no row.

// Stats are the metrics of a subtask. Counters start when its Machine is created.
type Stats struct {
	Ended       bool
	Epoch       dataflow.Epoch // the newest checkpoint that was snapshotted or declined
	Lag         int64          // records that the source has yet to read; -1 if unknown or not a source
	Backlog     bool           // the source has yet to read what its input had when it started
	Loading     bool           // the source is within the first snapshot of a table
	Splits      int            // of the reader
	Outside     string         // the external problem that the reader waits for; "" if none
	Memory      int64          // bytes held by the runners
	Dirty       int64          // bytes of Memory that cannot be evicted
	Queued      int64          // rows waiting in the inputs
	Ops         []OpStats
	Outs        []OutStats
	Ins         []InStats
	IdleInput   bool   // no input or split holds the watermark back
	HeldBy      string // the input or split that holds the watermark back; "" if none
	Early       bool   // watermark alignment has paused the source or some of its splits
	Awaits      string // an input whose barrier is missing during alignment; "" if none
	Uncommitted int    // commit handles that no complete epoch is known to contain
}

// OpStats are the counters of one operator.
type OpStats struct {
	Name            dataflow.OperatorID
	RowsIn, RowsOut int64
	Waiting         int64 // rows that are queued in front of it
	Watermark       int64
	Timer           int64   // event time of the next window or timer; dataflow.MaxTime if none
	HotKey          string  // the key that has most of its rows; "" if none
	HotShare        float64 // that key's share of the rows
	Worked          int64   // ns in its own code
	Saturated       int64   // ns in which it took no rows, because it waited for its calls or its external system
}

// OutStats are the counters of one outgoing edge.
type OutStats struct {
	Edge                 int
	Rows, Bytes, Batches int64
	Waiting              int64 // rows that are not sent yet
	Credit               int64 // in rows; the lowest among its channels
}

// InStats are the rows of one incoming edge that wait to be read.
type InStats struct {
	Edge    int
	Waiting int64
}

// A snapshotReader says whether it is within a first snapshot, which it can read to the end without a checkpoint.
type snapshotReader interface{ LoadsSnapshot() bool }

// Stats returns the current metrics. It must not be called concurrently with a turn.
func (m *Machine) Stats() Stats {
	s := Stats{
		Ended: m.phase >= ended, Epoch: m.lastSnapshot, Lag: -1, Memory: m.memoryBytes, Dirty: m.dirtyBytes,
		Queued: m.Queued(), IdleInput: m.idle, Uncommitted: len(m.handles),
	}
	s.Backlog = m.src != nil && !s.Ended && m.src.hasBacklog()
	if m.src != nil && m.src.reader != nil {
		s.Lag, s.Early = m.src.reader.Lag(), m.src.pausedForAlignment
		s.Splits = len(m.src.ids)
		if r, ok := readerAs[snapshotReader](m.src.reader); ok {
			s.Loading = s.Backlog && r.LoadsSnapshot()
		}
		if a, ok := readerAs[spi.Awaiting](m.src.reader); ok {
			s.Outside = a.Awaits()
		}
	}
	switch {
	case m.slowestInput < 0 || m.phase != running:
	case m.src != nil && m.slowestInput < len(m.src.ids):
		s.HeldBy = m.src.ids[m.slowestInput]
	case m.slowestInput < len(m.cfg.Ins):
		s.HeldBy = m.cfg.Ins[m.slowestInput].From
	}
	i := m.align.Missing()
	if i >= 0 {
		s.Awaits = m.cfg.Ins[i].From
	}
	for _, o := range m.ops {
		next := int64(dataflow.MaxTime)
		if o.cfg.Runner != nil {
			next = o.cfg.Runner.NextTimer()
		}
		s.Ops = append(s.Ops, OpStats{Name: o.cfg.Name, RowsIn: o.rowsIn, RowsOut: o.rowsOut, Waiting: o.waiting.len(),
			Watermark: watermarkForStats(o.reached), Timer: watermarkForStats(next),
			Worked: o.worked, Saturated: o.saturatedUntilNow()})
	}
	s.Ops[0].HotKey, s.Ops[0].HotShare = m.hot.hottest()
	for _, e := range m.outs {
		x := OutStats{Edge: e.cfg.Edge, Rows: e.rows, Bytes: e.bytes, Batches: e.batches, Waiting: e.waiting.len()}
		for i, c := range e.chans {
			if c.open != nil {
				x.Waiting += int64(c.open.Len())
			}
			rows, _ := c.send.Credit()
			if i == 0 || rows < x.Credit {
				x.Credit = rows
			}
		}
		s.Outs = append(s.Outs, x)
	}
	for i, in := range m.ins {
		edge := m.cfg.Ins[i].Channel.Edge
		k := slices.IndexFunc(s.Ins, func(e InStats) bool { return e.Edge == edge })
		if k < 0 {
			k, s.Ins = len(s.Ins), append(s.Ins, InStats{Edge: edge})
		}
		s.Ins[k].Waiting += in.recv.Queued()
	}
	return s
}
