package kernel

import (
	"slices"

	"github.com/weirstream/weir/stream/spi"
)

// A Sorter is a stream.RowSorter without its type.
type Sorter struct {
	Add   func(port int, hashes []uint32, rows spi.Batch, from int) (full bool, err error)
	Next  func(byPort []spi.Batch) (port int, err error) // fills the empty batch of one port, or none at the end
	Bytes func() int64
	Close func()
}

// deferringBlocks is blocks as a spi.Deferrer. Its keys have no timers.
type deferringBlocks struct {
	*blocks
	dir    string
	sorter *Sorter // nil while no row is deferred
}

var _ spi.Deferrer = (*deferringBlocks)(nil)

// Open implements spi.Runner.
func (x *deferringBlocks) Open(h spi.Host, extra []byte) error {
	x.spillTo(h)
	return x.blocks.Open(h, extra)
}

// Move implements spi.Mover. The folder of the former attempt is removed with it.
func (x *deferringBlocks) Move(h spi.Host) {
	x.spillTo(h)
	x.blocks.Move(h)
}

func (x *deferringBlocks) spillTo(h spi.Host) {
	if s, ok := h.(spi.Spiller); ok {
		x.dir = s.SpillDir()
	}
}

// Rewrites implements spi.Deferrer.
func (x *deferringBlocks) Rewrites() (n int64) {
	for _, t := range x.tables() {
		n += t.rewrites
	}
	return n
}

// Defer implements spi.Deferrer.
func (x *deferringBlocks) Defer(port int, batch spi.Batch, from int) (full bool, err error) {
	if x.sorter == nil {
		x.sorter = x.of.NewSorter(x.dir)
	}
	in := viewOf(batch, x.inputs[port])
	for i := from; i < in.len() && err == nil; i += blockRows {
		n := min(blockRows, in.len()-i)
		x.latest = max(x.latest, slices.Max(in.Times[i:i+n]))
		full, err = x.sorter.Add(port, x.lookup.read(x.of.Keys[port], in, i, n), batch, i)
	}
	x.Count(spi.DeferredRows, int64(in.len()-from))
	return full, err
}

// ProcessDeferred implements spi.Deferrer. It starts no call after one that it has resumed, so that the host can spill
// in between.
func (x *deferringBlocks) ProcessDeferred() (done bool, err error) {
	defer x.flush()
	if x.Paused() {
		x.resume()
		return false, x.err
	}
	x.settle(0)
	port, err := x.sorter.Next(x.inputs)
	if err != nil {
		return false, err
	}
	rows := x.inputs[port]
	if rows.Len() == 0 {
		x.DiscardDeferred()
		return true, nil
	}
	if err := x.resolve(&x.spec.Inputs[port], viewOf(rows, rows), 0, rows.Len()); err != nil {
		return false, err
	}
	x.call(func() error {
		if err := x.process(port); err != nil || !x.Holding() || x.of.UntilBarrier {
			return err
		}
		return x.release() // only the last key can get more rows, and held keys cannot be evicted
	})
	return false, x.err
}

// DiscardDeferred implements spi.Deferrer.
func (x *deferringBlocks) DiscardDeferred() {
	x.sorter.Close()
	x.sorter = nil
}

// Memory implements spi.Runner.
func (x *deferringBlocks) Memory() (total, dirty int64) {
	total, dirty = x.blocks.Memory()
	if x.sorter != nil {
		total += x.sorter.Bytes()
	}
	return total, dirty
}
