package deltalake

import (
	"context"
	"fmt"
)

// maxBitmapRows bounds the rows of a file whose deleted rows are returned as a bitmap.
const maxBitmapRows = 1<<31 - 1<<17

// ReadVectors is ReadVector for several files. The vectors that one commit has written mostly take one request.
func (t *Table) ReadVectors(ctx context.Context, files []*AddFile) ([]RowBitmap, error) {
	vectors := make([]*AddFile, len(files))
	for i, a := range files {
		vectors[i] = &AddFile{Path: a.Path, DeletionVector: a.DeletionVector} // without a size, no data is read ahead
	}
	ahead := &Table{store: t.newReadAhead(vectors), opts: t.opts}
	all := make([]RowBitmap, len(files))
	for i, a := range files {
		var err error
		if all[i], err = ahead.ReadVector(ctx, a); err != nil {
			return nil, err
		}
	}
	return all, nil
}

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
