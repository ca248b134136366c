package kernel

import (
	"context"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// gate is the operator that takes no row before something is ready, and then passes all on.
type gate[T any] struct {
	mapper[T, T]
	prepare func(context.Context) error
	back    bool
	err     error
}

// NewGate returns the operator that calls prepare in the background when it is opened.
func NewGate[T any](prepare func(context.Context) error) spi.Runner {
	return &gate[T]{mapper: mapper[T, T]{f: func(row T) T { return row }, out: NewPort[T](0)}, prepare: prepare}
}

// Open implements spi.Runner.
func (g *gate[T]) Open(h spi.Host, _ []byte) error {
	g.H = h
	var err error
	h.Go(func(ctx context.Context) { err = g.prepare(ctx) }, func() { g.back, g.err = true, err })
	return nil
}

// Step implements spi.Runner.
func (g *gate[T]) Step(input int, batch spi.Batch, from int) (int, error) {
	if g.Room() == 0 {
		return 0, nil
	}
	return g.mapper.Step(input, batch, from)
}

// Room implements spi.Waiter. An open gate leaves it to its output to limit the rows.
func (g *gate[T]) Room() int {
	if !g.back || g.err != nil {
		return 0
	}
	return 1 << 30
}

// Returned implements spi.Waiter.
func (g *gate[T]) Returned() (done bool, err error) { return true, g.err }

// Holds implements spi.Waiter: rows wait in front of a gate, and never in it.
func (*gate[T]) Holds() int64 { return dataflow.MaxTime }

// Loose implements spi.Waiter.
func (*gate[T]) Loose() ([][]byte, error) { return nil, nil }

// Resume implements spi.Waiter.
func (*gate[T]) Resume([][]byte) error { return nil }
