package stream

import (
	"github.com/weirstream/weir/stream/internal/kernel"
	"github.com/weirstream/weir/stream/spi"
)

// A BufferedProcessor is the code of one subtask of ProcessBuffered. Calls come one after the other, and an error fails
// the attempt.
type BufferedProcessor[In, Out any] interface {
	// Process is as the function of ProcessMany. It may be called between two calls of Release.
	Process(out Emitter[Out], rows []In) error
	// Holding reports whether Release has anything to do.
	Holding() bool
	// Release emits at most room of the rows that are held, each after Emitter.SetTime. It is called until it is done,
	// before each checkpoint and at the end of the input.
	Release(out Emitter[Out], room int) (done bool, err error)
	// Bytes returns its memory, which counts against the state budget. The processor itself must bound it.
	Bytes() int64
	// Close is called when the attempt has ended.
	Close()
}

// ProcessBuffered is ProcessMany for code that holds rows back until the next checkpoint, and so needs no state.
// Watermarks overtake these rows. open is called for each subtask, with a folder as spi.Spiller returns it.
func ProcessBuffered[In, Out any](s Stream[In], name string, open func(dir string) BufferedProcessor[In, Out],
	tags ...Use) Stream[Out] {
	bind := func(dir string) kernel.Buffer {
		p := open(dir)
		return kernel.Buffer{
			Process: func(e *kernel.Emission, in spi.Batch, from, to int) error {
				return p.Process(Emitter[Out]{e}, in.(*kernel.Rows[In]).Values[from:to])
			},
			Release: func(e *kernel.Emission, room int) (bool, error) { return p.Release(Emitter[Out]{e}, room) },
			Holding: p.Holding, Bytes: p.Bytes, Close: p.Close,
		}
	}
	out := kernel.RowsOf[Out]()
	op := &opSpec{name: name, typ: "process", buffered: true, ins: []input{s.edge.in()}}
	op.runner = func(sides *kernel.Sides) (spi.Runner, error) {
		return kernel.NewProcessBuffered(s.edge.rows, out, bind, sides), nil
	}
	return Stream[Out]{g: s.g, edge: s.g.addOp(op, out, tags)}
}

// Place describes the source record of the current row. It is "" unless the job is looking for the cause of a failure.
func (e Emitter[Out]) Place() string {
	if t, ok := e.e.Host.(spi.Tracer); ok {
		return t.Place()
	}
	return ""
}

// SetPlace restores the Place of a row that is released, so that a failure says which record to skip.
func (e Emitter[Out]) SetPlace(place string) {
	if t, ok := e.e.Host.(spi.Tracer); ok {
		t.SetPlace(place)
	}
}

// Epoch returns the number of the last checkpoint that the operator has passed. It is the same in all operators of
// ProcessBuffered for the rows between two checkpoints. In streamtest it is 0.
func (e Emitter[Out]) Epoch() uint64 {
	if h, ok := e.e.Host.(spi.EpochHost); ok {
		return h.Epoch()
	}
	return 0
}
