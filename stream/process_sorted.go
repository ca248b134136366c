package stream

import (
	"github.com/weirstream/weir/stream/internal/kernel"
	"github.com/weirstream/weir/stream/spi"
)

// A RowSorter buffers the rows of a ProcessKeyed whose state is large: see KeyedSpec.NewSorter.
// All calls of Add come before the first of Next. An error fails the attempt.
type RowSorter[In any] interface {
	// Add takes rows of one input with the hashes of their keys. It must not keep the slices. Once it reports that it is
	// full, it gets only the rest of the current batch.
	Add(input int, hashes []uint32, rows []In) (full bool, err error)
	// Next returns the rows for one call of Process, or none at the end. They should come in the order of their hashes.
	// Those of one key and one input must keep their order. The slice may be reused, but not what the rows point to.
	Next() (input int, rows []In, err error)
	// Bytes returns its memory, for the state budget.
	Bytes() int64
	// Close frees its files.
	Close()
}

func (spec KeyedSpec[S, In, Out]) newSorter(dir string) *kernel.Sorter {
	s := spec.NewSorter(dir)
	return &kernel.Sorter{
		Add: func(port int, hashes []uint32, rows spi.Batch, from int) (bool, error) {
			return s.Add(port, hashes, rows.(*kernel.Rows[In]).Values[from:][:len(hashes)])
		},
		Next: func(byPort []spi.Batch) (int, error) {
			port, rows, err := s.Next()
			to := byPort[port].(*kernel.Rows[In])
			for _, r := range rows {
				to.Add(r, 0) // without timers, a call has no time for each row
			}
			return port, err
		},
		Bytes: s.Bytes, Close: s.Close,
	}
}
