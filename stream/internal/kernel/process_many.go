package kernel

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// processMany is the operator that gives a function all rows at hand.
type processMany[In, Out any] struct {
	Stateless
	f   func(e *Emission[Out], rows []In) error
	out Emission[Out]
}

// NewProcessMany returns the operator that calls f for the rows there is room for.
func NewProcessMany[In, Out any](f func(e *Emission[Out], rows []In) error, sides *Sides) spi.Runner {
	return &processMany[In, Out]{f: f, out: Emission[Out]{Sides: sides, Main: NewPort[Out](0)}}
}

// NewBatch implements spi.Runner.
func (*processMany[In, Out]) NewBatch(_, capacity int) spi.Batch { return NewRows[In](capacity) }

// Step implements spi.Runner.
func (p *processMany[In, Out]) Step(_ int, batch spi.Batch, from int) (int, error) {
	in := batch.(*Rows[In])
	n := min(len(in.Values)-from, p.out.Main.Room(p.H))
	if n = p.out.Sides.Room(p.H, n); n == 0 {
		return 0, nil
	}
	p.out.rows, p.out.from, p.out.since = &in.Meta, from, len(p.out.Main.Batch().Values)
	p.out.Host = p.H
	p.out.For(0)
	err := p.f(&p.out, in.Values[from:from+n])
	p.out.For(0)
	p.out.rows, p.out.Sides.Change = nil, dataflow.Insert
	if err != nil {
		return 0, err
	}
	p.out.Main.Flush(p.H)
	p.out.Sides.Flush(p.H)
	return n, nil
}

// For makes row i, of those that the function was given, the one that rows are emitted for.
func (e *Emission[Out]) For(i int) {
	if e.rows == nil {
		return
	}
	out := e.Main.Batch()
	out.mark(e.since, e.Sides.Change)
	e.since = len(out.Values)
	e.Sides.At, e.Sides.Change = e.rows.Times[e.from+i], e.rows.Change(e.from+i)
}

// Extend emits a zero row for each of n rows from i on, of those that the function was given, and returns them.
func (e *Emission[Out]) Extend(i, n int) []Out {
	if e.rows == nil {
		panic("stream: Extend outside of ProcessMany")
	}
	e.For(i)
	out := e.Main.Batch()
	at := len(out.Values)
	out.Extend(n)
	copy(out.Meta.Times[at:], e.rows.Times[e.from+i:][:n])
	out.Meta.CopyChanges(at, e.rows, e.from+i, n)
	e.since = at + n
	return out.Values[at:]
}
