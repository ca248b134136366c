package lifecycle

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
)

// stage commits a version with one row, as the job would.
func stage(t *testing.T, l *Location, value int64) *deltalake.Table {
	t.Helper()
	b := column.NewBatch(column.NewSchema(column.Col("c1", column.Of(column.KindLong))))
	b.Columns[0].AppendLong(value)
	b.Len = 1
	o := deltalake.CreateOptions{Schema: b.Schema, IfNotExists: true}
	table, err := deltalake.Create(t.Context(), deltalake.Sub(l.root, l.Staging()), o)
	check(t, err)
	_, err = table.Append(t.Context(), deltalake.Batches(b), deltalake.WriteOptions{})
	check(t, err)
	return table
}

// An interrupted store calls before ahead of each write, and fails with its error.
type interrupted struct {
	deltalake.Store
	before func() error
}

func (s interrupted) Put(ctx context.Context, path string, data []byte) error {
	if err := s.before(); err != nil {
		return err
	}
	return s.Store.Put(ctx, path, data)
}

func (s interrupted) PutIfAbsent(ctx context.Context, path string, data []byte) error {
	if err := s.before(); err != nil {
		return err
	}
	return s.Store.PutIfAbsent(ctx, path, data)
}

func (s interrupted) Delete(ctx context.Context, path string) error {
	if err := s.before(); err != nil {
		return err
	}
	return s.Store.Delete(ctx, path)
}

func claimQueue(ctx context.Context, l *Location) (*queue, error) {
	if err := l.claim(ctx); err != nil {
		return nil, err
	}
	q, err := openQueue(ctx, l, false)
	if err != nil {
		return nil, err
	}
	return q, q.fill(ctx)
}

// drain processes batches, each of which must have its id as its only row.
func drain(ctx context.Context, t *testing.T, q *queue) (ids []int64, err error) {
	t.Helper()
	for err == nil && ctx.Err() == nil && len(q.waiting) > 0 {
		b := q.waiting[0]
		for rows, err := range b.Rows(t.Context()) {
			check(t, err)
			if rows.Len != 1 || rows.Columns[0].Value(0) != b.ID {
				t.Errorf("batch %d has %d rows, from %v", b.ID, rows.Len, rows.Columns[0].Value(0))
			}
			ids = append(ids, b.ID)
		}
		if err = q.pop(ctx); err == nil {
			err = q.tidy(ctx)
		}
	}
	return ids, err
}

// A run is killed or fenced before each of its writes in turn. Its successor repeats at most one batch, with the same
// id and rows, skips none, and leaves no rows behind.
func TestBatchesSurviveEveryInterruption(t *testing.T) {
	for _, kills := range []bool{true, false} {
		repeated := false
		for at, reached := 0, true; reached; at++ {
			var ids []int64
			ids, reached = interruptAt(t, at, kills)
			repeated = repeated || len(ids) == 4
			if len(ids) > 4 || !slices.Equal(slices.Compact(slices.Clone(ids)), []int64{0, 1, 2}) {
				t.Errorf("write %d, kill %v: got the batches %v", at, kills, ids)
			}
		}
		if !repeated {
			t.Errorf("kill %v: no interruption came before the record of a return", kills)
		}
	}
}

func interruptAt(t *testing.T, at int, kills bool) (ids []int64, reached bool) {
	store := storeOf(t, nil)
	job := locationIn(t, store)
	check(t, job.claim(t.Context()))
	stage(t, job, 0)
	stage(t, job, 1)
	var successor *queue
	takeOver := func() (err error) {
		if successor == nil {
			successor, err = claimQueue(t.Context(), locationIn(t, store))
		}
		return err
	}
	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	var q *queue
	q, err := claimQueue(ctx, locationIn(t, &interrupted{store, func() error {
		if kills || q != nil { // of two claims, either may win
			at--
		}
		switch {
		case at >= 0:
			return nil
		case kills:
			kill()
			return ctx.Err()
		}
		return takeOver()
	}}))
	if err == nil {
		ids, err = drain(ctx, t, q)
	}
	if ctx.Err() == nil && !errors.Is(err, ErrFenced) {
		check(t, err)
	}
	check(t, takeOver())
	table := stage(t, job, 2)
	check(t, errors.Join(successor.refresh(t.Context()), successor.fill(t.Context())))
	rest, err := drain(t.Context(), t, successor)
	check(t, err)
	for file := range deltalake.ListData(t.Context(), table.Store()) {
		if file.Path != readerNote {
			t.Errorf("%s is left", file.Path)
		}
	}
	return append(ids, rest...), at < 0
}
