package record

import "github.com/weirstream/weir/deltalake/column"

// Bytes returns about how large the values of the row are.
func (r Row) Bytes() int64 { return ValueBytes(r.Batch.Columns, r.At, r.At+1) }

// ValueBytes returns about how large the rows [from, to) of some columns are.
func ValueBytes(columns []*column.Vector, from, to int32) (n int64) {
	for _, v := range columns {
		n += 8 * int64(to-from)
		switch {
		case v == nil || from == to:
		case len(v.Offsets) == 0:
			n += ValueBytes(v.Children, from, to)
		case len(v.Children) == 0:
			n += int64(v.Offsets[to] - v.Offsets[from])
		default:
			n += ValueBytes(v.Children, int32(v.Offsets[from]), int32(v.Offsets[to]))
		}
	}
	return n
}
