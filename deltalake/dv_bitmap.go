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
	last := deleted.last()
	if last >= maxBitmapRows {
		return nil, fmt.Errorf("deltalake: the deletion vector of %s has a row number above %d: OPTIMIZE rewrites the file", a.Path, maxBitmapRows)
	}
	rows := make(RowBitmap, (last>>16+1)<<16/64) // whole containers of 65,536 rows
	deleted.bucket(0).WriteDenseTo(rows)
	return rows, nil
}
