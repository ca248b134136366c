//go:build invariants

package kernel

import (
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// poison overwrites rows and times that were dropped, so that code which goes on
// using them is found out. Rows with pointers are zeroed already.
func poison(b spi.Batch, from int, pointers bool) {
	rows := viewOf(b, b)
	for i := from; i < rows.len(); i++ {
		rows.Times[i] = dataflow.MinTime + 0xdead
	}
	if pointers || from == b.Len() {
		return
	}
	dropped := unsafe.Slice((*byte)(rows.at(from)), int(rows.size)*(b.Len()-from))
	for i := range dropped {
		dropped[i] = 0xdb
	}
}
