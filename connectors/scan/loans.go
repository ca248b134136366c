package scan

import (
	"slices"
	"sync"
	"unsafe"

	"github.com/weirstream/weir/connectors/spec"
)

// This file gives a driver its read buffers back. Records point into those buffers, which otherwise are most of the
// garbage of a job that reads files.
//
// A buffer is reused only when every byte of it has passed the operator that makes rows, as a record or a line end. If
// a record is dropped on the way, or goes to another process, its buffer is left to the garbage collector.

// loans has the buffers with records that are not decoded yet. The subtasks of a scan share it.
type loans struct {
	// forget, unless it is nil, is told of each buffer before it is reused.
	forget func(lines []byte)

	mu   sync.Mutex
	open []loan // the oldest first
}

type loan struct {
	lines   []byte
	pending int // bytes of lines that have not come back
	reuse   func()
}

// maxLoans bounds the memory of buffers that never come back. A subtask has one or two loans at a time.
const maxLoans = 32

// lend is spi.Hook.Lend.
func (l *loans) lend(lines []byte, reuse func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.open) == maxLoans {
		l.open = slices.Delete(l.open, 0, 1)
	}
	l.open = append(l.open, loan{lines, len(lines), reuse})
}

// release notes that the values of some records are no longer used.
func (l *loans) release(records []spec.Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(records) > 0 && len(l.open) > 0 {
		i := slices.IndexFunc(l.open, func(o loan) bool { return isWithin(records[0].Value, o.lines) })
		if i < 0 {
			records = records[1:]
			continue
		}
		o := &l.open[i]
		for ; len(records) > 0 && isWithin(records[0].Value, o.lines); records = records[1:] {
			o.pending -= len(records[0].Value) + 1
		}
		if o.pending == 0 {
			if l.forget != nil {
				l.forget(o.lines)
			}
			o.reuse()
			l.open = slices.Delete(l.open, i, i+1)
		}
	}
}

// isWithin reports whether part begins in the memory of whole.
func isWithin(part, whole []byte) bool {
	offset := uintptr(unsafe.Pointer(unsafe.SliceData(part))) - uintptr(unsafe.Pointer(unsafe.SliceData(whole)))
	return offset < uintptr(len(whole))
}
