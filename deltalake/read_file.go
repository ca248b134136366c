package deltalake

import (
	"context"
	"fmt"
	"iter"

	"github.com/weirstream/weir/deltalake/internal/parquet"
)

// openParquet reads the footer of a Parquet file. size is the file's size as the log
// tells it; 0 asks the store.
func openParquet(ctx context.Context, store Store, path string, size int64) (*parquet.File, error) {
	if size <= 0 {
		info, err := store.Stat(ctx, path)
		if err != nil {
			return nil, fmt.Errorf("deltalake: read %s: %w", path, err)
		}
		size = info.Size
	}
	return parquet.Open(ctx, store, path, size, parquet.FirstRead(size))
}

// ParquetSchema returns the columns of a Parquet file from its footer. A size of 0 means that it is not known.
func ParquetSchema(ctx context.Context, store Store, file string, size int64) (*Schema, error) {
	f, err := openParquet(ctx, store, file, size)
	if err != nil {
		return nil, err
	}
	return f.Schema()
}

// ReadParquet yields the rows of one Parquet file with the schema that its
// footer tells.
func ReadParquet(ctx context.Context, store Store, file string) iter.Seq2[*Batch, error] {
	return func(yield func(*Batch, error) bool) {
		f, err := openParquet(ctx, store, file, 0)
		if err != nil {
			yield(nil, err)
			return
		}
		s, err := f.Schema()
		if err != nil {
			yield(nil, fmt.Errorf("deltalake: read %s: %w", file, err))
			return
		}
		p, plans, err := parquet.PlanColumns(f, s.Fields, parquet.FileNames{})
		if err != nil {
			yield(nil, err)
			return
		}
		if f.Meta.Rows == 0 && !yield(NewBatch(s), nil) {
			return // the schema alone
		}
		for g := range f.Meta.Groups {
			r, err := parquet.NewGroupReader(ctx, f, g, p, plans)
			if err != nil {
				yield(nil, err)
				return
			}
			for {
				cols, n, err := r.Next(defaultBatchRows)
				if err != nil {
					yield(nil, fmt.Errorf("%w (file %s)", err, file))
					return
				}
				if n == 0 {
					break
				}
				if !yield(&Batch{Schema: s, Len: n, Columns: cols}, nil) {
					return
				}
			}
		}
	}
}
