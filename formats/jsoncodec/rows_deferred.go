package jsoncodec

import "github.com/weirstream/weir/deltalake/column"

// deferredTexts holds the strings of a batch that are checked, but still lie in their records.
type deferredTexts struct {
	active bool
	texts  [][][]byte // by column and row; a row's is nil if its value is in the batch, a column's if all are
}

// Defer lets ReadMany skip copying the strings of the columns that are not needed yet. It checks them all the same.
// It follows NewBatch, for at most n rows, whose records must not change until Complete is called.
func (x *RowReader) Defer(needed []bool, n int) {
	d := &x.deferred
	if d.texts == nil {
		d.texts = make([][][]byte, len(x.fields))
	}
	d.active = true
	for c, need := range needed {
		if need || x.schema.Fields[c].Type.Kind != column.KindString {
			d.texts[c] = nil
		} else if len(d.texts[c]) < n {
			d.texts[c] = make([][]byte, n)
		}
	}
}

// Complete copies the deferred strings of some rows, given in ascending order. Those of the other rows become empty.
func (x *RowReader) Complete(b *column.Batch, rows []int32) {
	x.deferred.active = false
	for c, texts := range x.deferred.texts {
		if texts == nil {
			continue
		}
		v, size := b.Columns[c], 0
		for _, i := range rows {
			if texts[i] == nil {
				texts[i] = v.Bytes(int(i))
			}
			size += len(texts[i])
		}
		data, rest := v.Data, rows
		if len(data) > 0 || cap(data) < size {
			data = make([]byte, 0, size)
		}
		for i := range b.Len {
			if len(rest) > 0 && int(rest[0]) == i {
				data, rest = append(data, texts[i]...), rest[1:]
			}
			v.Offsets[i+1] = int32(len(data))
		}
		v.Data = data
		clear(texts[:b.Len])
	}
}

// of returns the places for the strings of a column, or nil if it is not deferred.
func (d *deferredTexts) of(c int) [][]byte {
	if !d.active {
		return nil
	}
	return d.texts[c]
}

// forget drops the strings of n rows that were not read to their ends.
func (d *deferredTexts) forget(first, n int) {
	for c := range d.texts {
		if texts := d.of(c); texts != nil {
			clear(texts[first : first+n])
		}
	}
}
