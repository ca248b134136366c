package kernel

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// An Emission is where the function of a process operator emits to.
type Emission[Out any] struct {
	Sides *Sides // Sides.At is the event time of what is emitted, Sides.Change what it does
	Main  *Port[Out]
	Host  spi.Host // while the function runs

	// Of a processMany, while its function runs.
	rows  *spi.Head
	from  int // in rows, of those that the function was given
	since int // in Main, of those that were emitted for the row at hand
}

// process is the operator that calls a function that emits.
type process[In, Out any] struct {
	Stateless
	f   func(e *Emission[Out], row In)
	out Emission[Out]
}

// NewProcess returns the operator that calls f for each row.
func NewProcess[In, Out any](f func(e *Emission[Out], row In), sides *Sides) spi.Runner {
	return &process[In, Out]{f: f, out: Emission[Out]{Sides: sides, Main: NewPort[Out](0)}}
}

// NewBatch implements spi.Runner.
func (*process[In, Out]) NewBatch(_, capacity int) spi.Batch { return NewRows[In](capacity) }

// Step implements spi.Runner. One call of f may emit more than there is room for.
func (p *process[In, Out]) Step(_ int, batch spi.Batch, from int) (int, error) {
	in := batch.(*Rows[In])
	p.out.Host = p.H
	room := p.out.Main.Room(p.H)
	out, sides := p.out.Main.Batch(), p.out.Sides
	branches, changes := len(sides.ports) > 0, len(in.Meta.Changes) > 0
	defer func() { sides.Change = dataflow.Insert }()
	n := 0
	for i := from; i < len(in.Values); i++ {
		if len(out.Values) >= room || branches && sides.Room(p.H, 1) == 0 {
			break
		}
		sides.At = in.Meta.Times[i]
		sides.Change = dataflow.Insert
		if changes {
			sides.Change = in.Meta.Change(i)
		}
		first := len(out.Values)
		p.f(&p.out, in.Values[i])
		out.mark(first, sides.Change)
		n++
	}
	p.out.Main.Flush(p.H)
	p.out.Sides.Flush(p.H)
	return n, nil
}
