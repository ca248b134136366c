package deltalake

import (
	"context"
	"fmt"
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
