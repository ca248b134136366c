package deltalake

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/bits"
)

// maxBitmapRows bounds the rows of a file whose deleted rows are returned as a bitmap.
const maxBitmapRows = 1<<31 - 1<<17

// DeletedBitmap returns the rows that a file's deletion vector removes. Row i is deleted if the bit 0x80>>(i%8) of
// byte i/8 is set. The bitmap ends with a zero byte, and no row beyond it is deleted.
func (s *Snapshot) DeletedBitmap(ctx context.Context, a *AddFile) ([]byte, error) {
	deleted, err := s.table.deletedRows(ctx, a.DeletionVector)
	if err != nil || deleted == nil {
		return []byte{0}, err
	}
	const chunkBytes = 1 << 16 / 8
	var chunks uint64
	for k := range deleted.chunks {
		chunks = max(chunks, k+1)
	}
	if chunks > maxBitmapRows>>16 {
		return nil, fmt.Errorf("deltalake: the deletion vector of %s has a row number above %d: OPTIMIZE rewrites the file", a.Path, maxBitmapRows)
	}
	bitmap := make([]byte, chunks*chunkBytes+1)
	for k, c := range deleted.chunks {
		c.toBits()
		for i, word := range c.bits {
			binary.BigEndian.PutUint64(bitmap[int(k)*chunkBytes+8*i:], bits.Reverse64(word))
		}
	}
	end := len(bitmap)
	for end > 1 && bitmap[end-2] == 0 {
		end--
	}
	return bitmap[:end], nil
}
