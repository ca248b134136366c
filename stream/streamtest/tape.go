package streamtest

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A tape is what the sources of a run without faults gave, and what its sinks got. The simulated
// cluster plays it, so that the same rows are late there at any parallelism.
type tape struct {
	entries int // of the log that it was made of
	beats   []beat
	rows    int
	want    map[string]*tally

	split string // of the rows that are being fed
}

// A beat is rows of one source, or how time stands in all of them. The next comes when nothing is under way.
type beat struct {
	now    int64
	source dataflow.OperatorID
	split  string
	port   int
	rows   spi.Batch // nil: time moves
	times  map[dataflow.OperatorID]sourceTime
}

// sourceTime is where the subtasks of a source stand together.
type sourceTime struct {
	low, high   int64
	idle, ended bool
}

// record runs what the test did so far in a plain harness.
func (h *Harness) record() *tape {
	h.t.Helper()
	if h.recorded != nil && h.recorded.entries == len(h.log) {
		return h.recorded
	}
	plain := Run(h.t, h.job, KeyGroups(h.o.keyGroups), StartAt(h.o.now))
	tp := &tape{entries: len(h.log)}
	plain.taping = tp
	tp.noteTime(plain)
	for _, e := range h.log {
		tp.split = e.split
		plain.do(e)
		tp.noteTime(plain)
	}
	tp.want, h.recorded = plain.written(plain.given), tp
	return tp
}

// noteRows notes rows that a source sends.
func (tp *tape) noteRows(t *task, port int, b spi.Batch) {
	rows := b.New(b.Len())
	rows.Append(b, 0, b.Len())
	tp.beats = append(tp.beats, beat{t.h.now, t.node.op.Name, tp.split, port, rows, tp.beats[len(tp.beats)-1].times})
	tp.rows += b.Len()
}

// noteTime notes how time stands.
func (tp *tape) noteTime(h *Harness) {
	times := map[dataflow.OperatorID]sourceTime{}
	for _, n := range h.order {
		if n.op.Kind != dataflow.KindSource {
			continue
		}
		at := sourceTime{low: dataflow.MaxTime, high: dataflow.MinTime, ended: n.tasks[0].ended}
		at.idle = !slices.ContainsFunc(n.tasks, func(t *task) bool { return !t.idle })
		for _, t := range n.tasks {
			if at.high = max(at.high, t.high); at.idle || !t.idle {
				at.low = min(at.low, t.out)
			}
		}
		times[n.op.Name] = at
	}
	tp.beats = append(tp.beats, beat{now: h.now, times: times})
}

// A player is the typed half of one subtask of a source: it gives what the beat in hand has for it.
type player struct {
	spi.SourceRunner // the job's, for its batches
	c                *cluster
	source           dataflow.OperatorID
	index, of        int
}

// reads reports whether the beat in hand has rows of this subtask.
func (p *player) reads() bool {
	b := p.c.beat()
	return b.rows != nil && b.source == p.source && splitNumber(b.split)%p.of == p.index
}

// mine returns the rows of the beat in hand, if they leave this subtask by port and some are left.
func (p *player) mine(port int) spi.Batch {
	if b := p.c.beat(); p.reads() && b.port == port && p.c.at.row < b.rows.Len() {
		return b.rows
	}
	return nil
}

// Assign is of spi.SourceRunner, like the next four. Times and watermarks are on the tape.
func (*player) Assign([]string, []int64) {}

// Stamp leaves the times as they are.
func (*player) Stamp(int, spi.Batch, int, int64) error { return nil }

// Mark knows none.
func (*player) Mark(int) int64 { return dataflow.MinTime }

// Lag asks to be asked for watermarks.
func (*player) Lag() (lag int64, ok bool) { return 0, true }

// Watermark is that of the whole source.
func (p *player) Watermark(int64, []spi.Supply) spi.EventTime {
	at := p.c.beat().times[p.source]
	t := spi.EventTime{Low: at.low, High: max(at.low, at.high), Idle: at.idle, Last: -1}
	if at.ended {
		t = spi.EventTime{Low: dataflow.MinTime, High: dataflow.MinTime, Last: -1} // Ended tells the end of time
	}
	if rows := p.mine(spi.AsidePort); rows != nil {
		t.Aside = rows.New(rows.Len())
		t.Aside.Append(rows, 0, rows.Len())
		p.c.at.row = rows.Len()
	}
	return t
}

// A playReader is the other half.
type playReader struct{ p *player }

// Splits is of spi.Reader, like the rest.
func (playReader) Splits() (ids []string, version int) { return []string{"tape"}, 1 }

// Poll gives some of the rows that are left.
func (r playReader) Poll(b spi.Batch, most int, _ *[]spi.Rejected) (split, n int, err error) {
	if rows, at := r.p.mine(0), &r.p.c.at; rows != nil {
		n = min(most, rows.Len()-at.row)
		b.Append(rows, at.row, at.row+n)
		at.row += n
	}
	return 0, n, nil
}

// Ended is true from the beat on that says so.
func (r playReader) Ended() bool { return r.p.c.beat().times[r.p.source].ended }

// Snapshot tells the checkpoint that is being made how many rows of the beat it has.
func (r playReader) Snapshot() []dataflow.SplitState {
	if r.p.reads() {
		r.p.c.open.at.row = r.p.c.at.row
	}
	return nil
}

// Completed has nobody to tell.
func (playReader) Completed(dataflow.Epoch, []dataflow.SplitState) {}

// Lag is unknown.
func (playReader) Lag() int64 { return -1 }

// Close has nothing to release.
func (playReader) Close() error { return nil }
