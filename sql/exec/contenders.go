package exec

import (
	"bytes"
	"encoding/binary"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
)

// contenders compares the rows of each run among themselves.
func (b *builder) contenders(n *plan.Node, op plan.Contenders, rows Rows) (Rows, error) {
	keys, err := n.Indexes(op.Keys)
	values, order := n.Schema.Index(op.Column), column.Order{Descending: !op.Least, NullsLast: true}
	times := -1
	var cutter plan.Cutter
	if op.Window != nil {
		times, cutter = n.Schema.Index(op.Window.Time), op.Window.Cutter()
	}
	return b.keep(rows, n.Name, nil, func(run record.Run) (kept []int32, _ error) {
		columns, groups := run.Batch.Columns, map[string]*[]byte{}
		var key, lastKey, value []byte
		var best *[]byte // of lastKey
		var start, end int64
		for i, at := range run.At {
			if key = appendKey(key[:0], columns, keys, int(at)); times >= 0 {
				t := columns[times].Longs[at]
				if t < start || t >= end {
					for start, end = range cutter.Covering(t) {
					}
				}
				if min(t-start, end-t) <= op.Margin.Microseconds() || columns[times].Null(int(at)) {
					kept = append(kept, int32(i))
					continue
				}
				key = binary.BigEndian.AppendUint64(key, uint64(start))
			}
			if best == nil || !bytes.Equal(key, lastKey) {
				if best = groups[string(key)]; best == nil {
					best = new([]byte)
					groups[string(key)] = best
				}
				key, lastKey = lastKey, key
			}
			if value = columns[values].AppendSortKey(value[:0], int(at), order); *best == nil || bytes.Compare(value, *best) <= 0 {
				*best, kept = append((*best)[:0], value...), append(kept, int32(i))
			}
		}
		return kept, nil
	}), err
}
