package deltalake

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/bits"
)

// maxBitmapRows bounds the rows of a file whose deleted rows are returned as a bitmap.
const maxBitmapRows = 1<<31 - 1<<17

// ReadVector returns the rows of a data file that its deletion vector deletes.
func (t *Table) ReadVector(ctx context.Context, a *AddFile) (RowBitmap, error) {
	deleted, err := t.deletedRows(ctx, a.DeletionVector)
	if deleted == nil {
		return nil, err
	}
	var chunks uint64
	for k := range deleted.chunks {
		chunks = max(chunks, k+1)
	}
	if chunks > maxBitmapRows>>16 {
		return nil, fmt.Errorf("deltalake: the deletion vector of %s has a row number above %d: OPTIMIZE rewrites the file", a.Path, maxBitmapRows)
	}
	rows := make(RowBitmap, int(chunks)*chunkWords)
	for k, c := range deleted.chunks {
		c.toBits()
		copy(rows[int(k)*chunkWords:], c.bits[:])
	}
	return rows, nil
}

// DeletedBitmap returns the rows that a file's deletion vector removes. Row i is deleted if the bit 0x80>>(i%8) of
// byte i/8 is set. The bitmap ends with a zero byte, and no row beyond it is deleted.
func (s *Snapshot) DeletedBitmap(ctx context.Context, a *AddFile) ([]byte, error) {
	rows, err := s.table.ReadVector(ctx, a)
	if err != nil {
		return nil, err
	}
	bitmap := make([]byte, 8*len(rows)+1)
	for i, word := range rows {
		binary.BigEndian.PutUint64(bitmap[8*i:], bits.Reverse64(word))
	}
	end := len(bitmap)
	for end > 1 && bitmap[end-2] == 0 {
		end--
	}
	return bitmap[:end], nil
}
