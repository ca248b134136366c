package kernel

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/dataflow"
)

// These limit the keys that one step of a scan loads.
const (
	scanKeys  = 256
	scanBytes = 4 << 20
)

// A keyScan is a place in a pass over the stored keys of an operator. The zero value is before the first key.
type keyScan struct {
	group int    // counted from the first owned one
	from  []byte // the next row key in that group; nil at its start
}

// loadNext sets x.ids to the entries of the next stored keys. After the last key it leaves none, and resets the scan.
func (x *actors) loadNext(s *keyScan) error {
	t, popped := &x.table, x.poppedBucket()
	owned, _ := x.host.Groups()
	key, size := t.lay.key.new(), 0
	for x.ids = x.ids[:0]; s.group < owned.Len(); s.group, s.from = s.group+1, nil {
		group := owned.From + s.group
		if s.from == nil {
			s.from = dataflow.AppendRowPrefix(nil, group, t.id)
		}
		for stored, row := range x.host.Scan(s.from, dataflow.AppendRowPrefix(nil, group, t.id+1)) {
			if len(x.ids) == scanKeys || size > scanBytes {
				s.from = slices.Clone(stored)
				return nil
			}
			k, ok := dataflow.ParseRowKey(stored, false)
			if !ok || !decodeKey(k.Key, key, t.lay.key.steps) {
				return fmt.Errorf("stream: the state has the key %x, which is not a %v", stored, t.lay.key.typ)
			}
			id := t.find(k.Hash, key)
			if id == 0 {
				id = t.add(k.Hash, key)
				if err := x.loadEntry(id, row, popped); err != nil {
					return err
				}
			}
			x.ids, size = append(x.ids, id), size+len(row)
		}
		if err := x.host.ScanErr(); err != nil {
			return err
		}
	}
	if len(x.ids) == 0 {
		*s = keyScan{}
	}
	return nil
}
