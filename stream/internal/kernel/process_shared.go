package kernel

import (
	"context"

	"github.com/weirstream/weir/stream/spi"
)

// A SharedFunc is the function of one subtask of a processShared, with its state.
type SharedFunc struct {
	Load    func(context.Context) error
	Restore func(own, others [][]byte) error
	Store   func() []byte
	// Process handles the first n of rows [from, to). Unless fetch is nil, the others wait until it has returned.
	Process func(e *Emission, in spi.Batch, from, to int) (n int, fetch func(context.Context) error, err error)
}

// processShared is a processLoaded with shared state, whose function can stop at a row for which it must load more.
type processShared struct {
	*processLoaded
	shared SharedFunc

	handled  int                         // by the last call of the function,
	fetch    func(context.Context) error // and what it has asked for
	fetching bool
}

// NewProcessShared returns that operator. refresh and maxAge are those of NewProcessLoaded.
func NewProcessShared(in, out RowType, f SharedFunc, refresh, maxAge int64, sides *Sides) spi.Runner {
	p := &processShared{shared: f}
	process := func(e *Emission, in spi.Batch, from, to int) (err error) {
		p.handled, p.fetch, err = f.Process(e, in, from, to)
		return err
	}
	load := func(ctx context.Context) (ManyFunc, error) { return process, f.Load(ctx) }
	p.processLoaded = NewProcessLoaded(in, out, load, refresh, maxAge, sides).(*processLoaded)
	return p
}

// Step implements spi.Runner.
func (p *processShared) Step(port int, batch spi.Batch, from int) (int, error) {
	if p.fetching {
		return 0, nil
	}
	n, err := p.processLoaded.Step(port, batch, from)
	fetch := p.fetch
	if err != nil || fetch == nil {
		return n, err
	}
	var failure error
	p.fetch, p.fetching = nil, true
	p.H.Go(func(ctx context.Context) { failure = fetch(ctx) }, func() { p.fetching, p.err = failure != nil, failure })
	return p.handled, nil
}

// Room implements spi.Waiter.
func (p *processShared) Room() int {
	if p.fetching {
		return 0
	}
	return p.processLoaded.Room()
}

// RestoreShared implements spi.Sharer.
func (p *processShared) RestoreShared(own, others [][]byte) error {
	return p.shared.Restore(own, others)
}

// Shared implements spi.Sharer.
func (p *processShared) Shared() []byte { return p.shared.Store() }
