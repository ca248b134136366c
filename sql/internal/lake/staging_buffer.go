package lake

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/internal/coldef"
)

// maxBufferedBytes bounds the rows that a transaction keeps in memory for one table.
const maxBufferedBytes = 32 << 20

// A rowBuffer holds rows that were inserted into a table and are not yet written. Each batch becomes one staged
// commit, and no savepoint falls within a batch. So a savepoint is the same number of commits before and after a flush.
type rowBuffer struct {
	batches []*deltalake.Batch
	open    bool  // the last batch takes more rows
	bytes   int64 // added since the last flush
}

func (r *rowBuffer) add(b *deltalake.Batch) {
	r.bytes += b.Bytes()
	if r.open {
		last := r.batches[len(r.batches)-1]
		if slices.Equal(coldef.Names(last.Schema.Fields), coldef.Names(b.Schema.Fields)) {
			last.Gather(b, column.AllRows(b.Len))
			return
		}
	}
	r.batches, r.open = append(r.batches, b), true
}

// commits returns the number of staged commits, with those that are still buffered.
func (t *stagedTable) commits() int { return t.Len() + len(t.buffer.batches) }

// rollBack undoes all commits but the first n.
func (t *stagedTable) rollBack(ctx context.Context, n int) error {
	t.buffer.batches, t.buffer.open = t.buffer.batches[:max(0, n-t.Len())], false
	return t.Truncate(ctx, n)
}

// Buffer keeps at least one new row of a table in memory until Flush, and returns the version that will have it. It
// declines rows that the table would refuse, or for which there is no room. The caller then writes them itself.
func (tx *Staging) Buffer(ctx context.Context, table *deltalake.Table, b *deltalake.Batch) (version int64, ok bool) {
	for _, t := range tx.tables {
		if t.Table() == table && t.buffer.bytes < maxBufferedBytes && t.CheckAppend(ctx, b) == nil {
			t.buffer.add(b)
			return table.Latest().Version() + int64(len(t.buffer.batches)), true
		}
	}
	return 0, false
}

// Flush stages the buffered rows. It must precede every statement that reads or changes rows in another way. After an
// error the rows that were not staged are still buffered.
func (tx *Staging) Flush(ctx context.Context) error {
	for _, t := range tx.tables {
		t.buffer.open = false
		for len(t.buffer.batches) > 0 {
			_, err := t.Table().Append(ctx, deltalake.Batches(t.buffer.batches[0]), deltalake.WriteOptions{})
			if err != nil {
				return fmt.Errorf("table %s: %w", tx.name(t), err)
			}
			t.buffer.batches = t.buffer.batches[1:]
			tx.lake.Begin() // it may have pinned the version before
		}
		t.buffer = rowBuffer{}
	}
	return nil
}
