package driver

import (
	"bytes"
	"unsafe"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/stream/spi"
)

// plainLines returns the length of each line of a chunk if all of them are records as they stand, and otherwise nil.
// The text was just read and is still in the processor's cache, which it has left when the chunk's turn comes.
func (v *visit) plainLines(data []byte) []int32 {
	form := v.rows.form
	if !v.shares || v.rescuer != nil || v.rows.told || form.Separator != 0 || v.env.Until != nil {
		return nil
	}
	lines := make([]int32, 0, v.lineCount+v.lineCount/8)
	for len(data) > 0 {
		n := bytes.IndexByte(data, form.End)
		if n <= 0 || n > chunkBytes || data[0] <= ' ' || data[n-1] == '\r' {
			return nil
		}
		lines, data = append(lines, int32(n+1)), data[n+1:]
	}
	v.lineCount = len(lines)
	return lines
}

// continuesWithLines takes the next chunk, and reports whether it has further plain lines of the same file.
func (r *reader) continuesWithLines(file *rows) bool {
	r.mu.Lock()
	continues := len(r.queue) > 0 && r.queue[0].rows == file && r.queue[0].lines != nil
	r.mu.Unlock()
	return continues && r.next()
}

// handOutLines is decode for a head with plain lines. It does not read their text.
func (r *reader) handOutLines(b spi.Batch, most int) int {
	h := &r.head
	if h.reuse != nil {
		r.lend(h.data, h.reuse)
		h.reuse = nil
	}
	n, data, line := min(most, len(h.lines)), h.data, h.line
	records := unsafe.Slice((*spec.Record)(b.Extend(n)), n)
	for i, length := range h.lines[:n] {
		to := &records[i]
		to.Value, to.Split, to.Offset = data[:length-1:length-1], h.path, line+1
		data, line = data[length:], line+1
	}
	h.lines = h.lines[n:]
	r.skipTo(data, line)
	return n
}
