package operator

import (
	"errors"

	"github.com/weirstream/weir/stream/spi"
)

// This file protects the memory limit of a job from operators that can turn one row into any number of rows, such as
// UNNEST. The operator counts its output before it allocates it, and stops with ErrNoMemory if it does not fit.

// RowOverhead is the memory of an emitted row besides its values: its handle, its time and its positions.
const RowOverhead = 64

// ErrNoMemory stops an operator whose attempt has exceeded its memory limit. It never becomes a dead letter.
var ErrNoMemory = errors.New("the job has exceeded its memory limit")

// An Expansion counts the bytes of such an output, and reserves memory for them. A nil Expansion counts nothing.
type Expansion struct {
	Reserver        spi.Reserver
	bytes, reserved int64
}

// Add counts a number of rows of size bytes each, and reports whether they fit.
func (x *Expansion) Add(rows, size int64) bool {
	// Memory is reserved in steps of 1 MiB. Twice the size is needed, because columns are copied as they grow.
	const step, growth = 1 << 20, 2
	if x == nil {
		return true
	}
	// The cap on rows keeps the product from overflowing.
	x.bytes += min(rows, 1<<31) * (size + RowOverhead)
	if x.bytes < x.reserved+step {
		return true
	}
	x.reserved = x.bytes
	return x.Reserver.Reserve(growth * x.bytes)
}
