package kernel

import (
	"context"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// gate is the operator that takes no row before something is ready, and then passes all on.
type gate struct {
	looper
	prepare func(context.Context) error
	back    bool
	err     error
}

// NewGate returns the operator that calls prepare in the background when it is opened.
func NewGate(rows RowType, prepare func(context.Context) error) spi.Runner {
	return &gate{looper: looper{unary{in: rows}, pass, NewPort(0, rows)}, prepare: prepare}
}

// Open implements spi.Runner.
func (g *gate) Open(h spi.Host, _ []byte) error {
	g.H = h
	var err error
	h.Go(func(ctx context.Context) { err = g.prepare(ctx) }, func() { g.back, g.err = true, err })
	return nil
}

// Step implements spi.Runner.
func (g *gate) Step(input int, batch spi.Batch, from int) (int, error) {
	if g.Room() == 0 {
		return 0, nil
	}
	return g.looper.Step(input, batch, from)
}

// Room implements spi.Waiter. An open gate leaves it to its output to limit the rows.
func (g *gate) Room() int {
	if !g.back || g.err != nil {
		return 0
	}
	return 1 << 30
}

// Returned implements spi.Waiter.
func (g *gate) Returned() (done bool, err error) { return true, g.err }

// Holds implements spi.Waiter: rows wait in front of a gate, and never in it.
func (*gate) Holds() int64 { return dataflow.MaxTime }

// Loose implements spi.Waiter.
func (*gate) Loose() ([][]byte, error) { return nil, nil }

// Resume implements spi.Waiter.
func (*gate) Resume([][]byte) error { return nil }
