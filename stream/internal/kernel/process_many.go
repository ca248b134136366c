package kernel

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A ManyFunc handles rows [from, to) of a batch.
type ManyFunc func(e *Emission, in spi.Batch, from, to int) error

// processMany is the operator that gives a function all rows at hand.
type processMany struct {
	unary
	f   ManyFunc
	out Emission
}

// NewProcessMany returns the operator that calls f for the rows there is room for.
func NewProcessMany(in, out RowType, f ManyFunc, sides *Sides) spi.Runner {
	return &processMany{unary{in: in}, f, Emission{Sides: sides, Main: NewPort(0, out)}}
}

// Step implements spi.Runner.
func (p *processMany) Step(_ int, in spi.Batch, from int) (int, error) {
	n := min(in.Len()-from, p.out.Main.Room(p.H))
	if n = p.out.Sides.Room(p.H, n); n == 0 {
		return 0, nil
	}
	p.out.rows, p.out.from, p.out.since = in.Head(), from, p.out.Main.len()
	p.out.Host = p.H
	p.out.For(0)
	err := p.f(&p.out, in, from, from+n)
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
func (e *Emission) For(i int) {
	if e.rows == nil {
		return
	}
	out := e.Main
	out.mark(e.since, e.Sides.Change)
	e.since = out.len()
	e.Sides.At, e.Sides.Change = e.rows.Times[e.from+i], e.rows.Change(e.from+i)
}

// Extend emits a zero row for each of n rows from i on, of those that the function was given. It returns
// the index in Main of the first.
func (e *Emission) Extend(i, n int) int {
	if e.rows == nil {
		panic("stream: Extend outside of ProcessMany")
	}
	e.For(i)
	out := e.Main
	at := out.len()
	out.rows.Extend(n)
	copy(out.head.Times[at:], e.rows.Times[e.from+i:][:n])
	out.head.CopyChanges(at, e.rows, e.from+i, n)
	e.since = at + n
	return at
}
