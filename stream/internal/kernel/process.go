package kernel

import (
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// An Emission is where the function of a process operator emits to.
type Emission struct {
	Sides *Sides // Sides.At is the event time of what is emitted, Sides.Change what it does
	Main  *Port
	Host  spi.Host // while the function runs

	// Of a processMany, while its function runs.
	rows  *spi.Head
	from  int // in rows, of those that the function was given
	since int // in Main, of those that were emitted for the row at hand
}

// process is the operator that calls a function that emits.
type process struct {
	unary
	f   func(e *Emission, row unsafe.Pointer)
	out Emission
}

// NewProcess returns the operator that calls f with the address of each row.
func NewProcess(in, out RowType, f func(e *Emission, row unsafe.Pointer), sides *Sides) spi.Runner {
	return &process{unary{in: in}, f, Emission{Sides: sides, Main: NewPort(0, out)}}
}

// Step implements spi.Runner. One call of f may emit more than there is room for.
func (p *process) Step(_ int, batch spi.Batch, from int) (int, error) {
	in := viewOf(batch, p.in)
	p.out.Host = p.H
	room := p.out.Main.Room(p.H)
	out, sides := p.out.Main, p.out.Sides
	branches, changes := len(sides.ports) > 0, len(in.Changes) > 0
	defer func() { sides.Change = dataflow.Insert }()
	n := 0
	for i := from; i < in.len(); i++ {
		if out.len() >= room || branches && sides.Room(p.H, 1) == 0 {
			break
		}
		sides.At = in.Times[i]
		sides.Change = dataflow.Insert
		if changes {
			sides.Change = in.Change(i)
		}
		first := out.len()
		p.f(&p.out, in.at(i))
		out.mark(first, sides.Change)
		n++
	}
	p.out.Main.Flush(p.H)
	p.out.Sides.Flush(p.H)
	return n, nil
}
