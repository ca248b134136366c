package kernel

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// assigner gives rows new event times, and makes watermarks as a source with one split does.
type assigner[T any] struct {
	Stateless
	source *source[T]
	out    *Port
	supply [1]spi.Supply
}

// NewAssigner returns the operator that assigns event time in mid-stream.
func NewAssigner[T any](o SourceOptions[T]) spi.Runner {
	return &assigner[T]{source: NewSource(o).(*source[T]), out: NewPort(0, RowsOf[T]())}
}

// Unbounded is as for a source.
func (a *assigner[T]) Unbounded() { a.source.Unbounded() }

// Open implements spi.Runner. The watermark that the host restored is the operator's own.
func (a *assigner[T]) Open(h spi.Host, _ []byte) error {
	a.H = h
	a.source.Assign([]string{""}, []int64{h.Watermark()})
	return nil
}

// NewBatch implements spi.Runner.
func (*assigner[T]) NewBatch(_, capacity int) spi.Batch { return NewRows[T](capacity) }

// Step implements spi.Runner.
func (a *assigner[T]) Step(_ int, in spi.Batch, from int) (int, error) {
	n := min(in.Len()-from, a.out.Room(a.H))
	if n == 0 {
		return 0, nil
	}
	pass(in, a.out.rows, from, n)
	if err := a.source.Stamp(0, a.out.rows, 0, a.H.Now()); err != nil {
		return 0, err
	}
	if aside := a.source.aside; aside != nil { // they leave now, since a barrier may come before Retime
		a.source.aside = nil
		a.H.Send(spi.AsidePort, aside)
	}
	a.out.Flush(a.H)
	return n, nil
}

// Retime implements spi.Retimer.
func (a *assigner[T]) Retime(_ spi.EventTime, supply spi.Supply) spi.EventTime {
	a.supply[0] = supply
	return a.source.Watermark(a.H.Now(), a.supply[:])
}

// excluder passes on the rows of port 0 and the watermark of its input, except for a watermark that a row
// of port 1 may have caused. In its place it passes on the watermark that the rows of port 0 justify.
type excluder struct {
	Stateless
	in        [2]RowType
	lag       int64
	most      int64 // how far ahead of the clock a row may be that justifies a watermark
	out       *Port
	justified int64     // by the rows of port 0
	low       int64     // last returned
	suspects  []suspect // sorted and disjoint
}

// A suspect is a range [from, to] of watermarks that excluded rows may have caused.
type suspect struct{ from, to int64 }

// mostSuspects bounds the memory of an excluder. Beyond it, the two latest ranges are joined.
const mostSuspects = 1024

// NewExcluder returns that operator, for sources whose watermarks trail their rows by at most lag.
func NewExcluder(rows, excluded RowType, lag int64) spi.Runner {
	return &excluder{in: [2]RowType{rows, excluded}, lag: lag, most: defaultAhead, out: NewPort(0, rows)}
}

// Unbounded is as for a source.
func (x *excluder) Unbounded() { x.most = math.MaxInt64 }

var errSuspects = errors.New("stream: the stored times of rows that are excluded from the watermark are damaged")

// Open implements spi.Runner.
func (x *excluder) Open(h spi.Host, extra []byte) error {
	x.H, x.low, x.justified = h, h.Watermark(), h.Watermark()
	if len(extra)%16 != 0 {
		return errSuspects
	}
	for b := range slices.Chunk(extra, 16) {
		x.add(suspect{int64(binary.BigEndian.Uint64(b)), int64(binary.BigEndian.Uint64(b[8:]))})
	}
	return nil
}

// Extra implements spi.Runner: both ends of each range (docs/internals/format/manifest.md).
func (x *excluder) Extra() (b []byte) {
	for _, s := range x.suspects {
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, uint64(s.from)), uint64(s.to))
	}
	return b
}

// NewBatch implements spi.Runner.
func (x *excluder) NewBatch(p, capacity int) spi.Batch { return x.in[p].New(capacity) }

// Step implements spi.Runner.
func (x *excluder) Step(p int, in spi.Batch, from int) (int, error) {
	times := in.Head().Times[from:]
	if p == 1 {
		for _, t := range times {
			x.add(suspect{x.behind(t), t})
		}
		return len(times), nil
	}
	n := min(len(times), x.out.Room(x.H))
	if n == 0 {
		return 0, nil
	}
	now := x.H.Now()
	for _, t := range times[:n] {
		if t <= now || t-now <= x.most {
			x.justified = max(x.justified, x.behind(t))
		}
	}
	pass(in, x.out.rows, from, n)
	x.out.Flush(x.H)
	return n, nil
}

// behind returns the least watermark that a row of time t causes.
func (x *excluder) behind(t int64) int64 { return max(t, dataflow.MinTime+x.lag+1) - x.lag - 1 }

// add joins s with the ranges that it overlaps.
func (x *excluder) add(s suspect) {
	i := x.find(s.from)
	end := i
	for ; end < len(x.suspects) && x.suspects[end].from <= s.to; end++ {
		s = suspect{min(s.from, x.suspects[end].from), max(s.to, x.suspects[end].to)}
	}
	x.suspects = slices.Replace(x.suspects, i, end, s)
	if n := len(x.suspects); n > mostSuspects {
		x.suspects[n-2].to = x.suspects[n-1].to
		x.suspects = x.suspects[:n-1]
	}
}

// find returns the index of the first range that does not end before t.
func (x *excluder) find(t int64) int {
	i, _ := slices.BinarySearchFunc(x.suspects, t, func(s suspect, t int64) int { return cmp.Compare(s.to, t) })
	return i
}

// Retime implements spi.Retimer.
func (x *excluder) Retime(in spi.EventTime, _ spi.Supply) spi.EventTime {
	wm := in.Low
	x.suspects = slices.Delete(x.suspects, 0, x.find(wm))
	if len(x.suspects) > 0 && x.suspects[0].from <= wm {
		wm = min(wm, x.justified)
	}
	x.low = max(x.low, wm)
	t := spi.EventTime{Low: x.low, High: x.low, Idle: in.Idle, Last: -1}
	if in.Idle { // High may come from a row that another subtask has excluded
		t.High = max(x.low, min(in.High, x.justified))
	}
	return t
}
