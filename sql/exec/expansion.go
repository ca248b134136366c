package exec

import (
	"errors"

	"github.com/weirstream/weir/stream/spi"
)

// rowOverhead is the memory of an emitted row besides its values: its handle, its time and its positions.
const rowOverhead = 64

// errNoMemory ends the work of an operator whose attempt has failed at its memory limit.
var errNoMemory = errors.New("the job has exceeded its memory limit")

// An expansion counts the result of an operator that makes any number of rows of one, before that is allocated. A nil
// expansion counts nothing.
type expansion struct {
	out             spi.Reserver
	bytes, reserved int64
}

// add counts so many rows of a size, and reports whether they fit.
func (x *expansion) add(rows, size int64) bool {
	const step, growth = 1 << 20, 2 // columns are copied as they grow
	if x == nil {
		return true
	}
	x.bytes += min(rows, 1<<31) * (size + rowOverhead)
	if x.bytes < x.reserved+step {
		return true
	}
	x.reserved = x.bytes
	return x.out.Reserve(growth * x.bytes)
}
