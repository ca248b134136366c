package operator

import (
	"errors"

	"github.com/weirstream/weir/stream/spi"
)

// RowOverhead is the memory of an emitted row besides its values: its handle, its time and its positions.
const RowOverhead = 64

// ErrNoMemory ends the work of an operator whose attempt has failed at its memory limit.
var ErrNoMemory = errors.New("the job has exceeded its memory limit")

// An Expansion counts the result of an operator that makes any number of rows of one, before that is allocated. A nil
// expansion counts nothing.
type Expansion struct {
	Reserver        spi.Reserver
	bytes, reserved int64
}

// Add counts so many rows of a size, and reports whether they fit.
func (x *Expansion) Add(rows, size int64) bool {
	const step, growth = 1 << 20, 2 // columns are copied as they grow
	if x == nil {
		return true
	}
	x.bytes += min(rows, 1<<31) * (size + RowOverhead)
	if x.bytes < x.reserved+step {
		return true
	}
	x.reserved = x.bytes
	return x.Reserver.Reserve(growth * x.bytes)
}
