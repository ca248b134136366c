package meter

import (
	"context"
	"io"
	"iter"
)

// TableStore is deltalake.Store when I is deltalake.ObjectInfo and W is deltalake.ObjectWriter. The type parameters
// avoid an import of deltalake, whose own tests use this package.
type TableStore[I any, W ObjectWriter] interface {
	Get(ctx context.Context, path string) ([]byte, error)
	GetRange(ctx context.Context, path string, off, n int64) ([]byte, error)
	Stat(ctx context.Context, path string) (I, error)
	List(ctx context.Context, prefix, after string) iter.Seq2[I, error]
	Put(ctx context.Context, path string, data []byte) error
	PutIfAbsent(ctx context.Context, path string, data []byte) error
	Create(ctx context.Context, path string) (W, error)
	Delete(ctx context.Context, path string) error
}

// ObjectWriter has the methods of deltalake.ObjectWriter.
type ObjectWriter interface {
	io.WriteCloser
	Abort() error
}

// Table returns the deltalake.Store s with its requests recorded and delayed.
func Table[I any, W ObjectWriter](m *Meter, s TableStore[I, W]) TableStore[I, W] {
	return &table[I, W]{s, m}
}

type table[I any, W ObjectWriter] struct {
	s TableStore[I, W]
	m *Meter
}

func (t *table[I, W]) Get(ctx context.Context, path string) ([]byte, error) {
	t.m.wait(ctx)
	b, err := t.s.Get(ctx, path)
	t.m.record(Get, path, int64(len(b)))
	return b, err
}

func (t *table[I, W]) GetRange(ctx context.Context, path string, off, n int64) ([]byte, error) {
	t.m.wait(ctx)
	b, err := t.s.GetRange(ctx, path, off, n)
	t.m.record(Get, path, int64(len(b)))
	return b, err
}

func (t *table[I, W]) Stat(ctx context.Context, path string) (I, error) {
	t.m.wait(ctx)
	defer t.m.record(Head, path, 0)
	return t.s.Stat(ctx, path)
}

func (t *table[I, W]) List(ctx context.Context, prefix, after string) iter.Seq2[I, error] {
	return func(yield func(I, error) bool) {
		t.m.wait(ctx)
		t.m.record(List, prefix, 0)
		n := 0
		for info, err := range t.s.List(ctx, prefix, after) {
			if n > 0 && n%pageSize == 0 {
				t.m.wait(ctx)
				t.m.record(List, prefix, 0)
			}
			n++
			if !yield(info, err) {
				return
			}
		}
	}
}

func (t *table[I, W]) Put(ctx context.Context, path string, data []byte) error {
	t.m.wait(ctx)
	defer t.m.record(Put, path, int64(len(data)))
	return t.s.Put(ctx, path, data)
}

func (t *table[I, W]) PutIfAbsent(ctx context.Context, path string, data []byte) error {
	t.m.wait(ctx)
	defer t.m.record(Put, path, int64(len(data)))
	return t.s.PutIfAbsent(ctx, path, data)
}

func (t *table[I, W]) Delete(ctx context.Context, path string) error {
	t.m.wait(ctx)
	defer t.m.record(Delete, path, 0)
	return t.s.Delete(ctx, path)
}

func (t *table[I, W]) Create(ctx context.Context, path string) (W, error) {
	w, err := t.s.Create(ctx, path)
	if err != nil {
		return w, err
	}
	return any(&writer{ObjectWriter: w, ctx: ctx, m: t.m, path: path}).(W), nil
}

// A writer makes its one request when it is closed.
type writer struct {
	ObjectWriter
	ctx   context.Context
	m     *Meter
	path  string
	bytes int64
}

func (w *writer) Write(p []byte) (int, error) {
	n, err := w.ObjectWriter.Write(p)
	w.bytes += int64(n)
	return n, err
}

func (w *writer) Close() error {
	w.m.wait(w.ctx)
	defer w.m.record(Put, w.path, w.bytes)
	return w.ObjectWriter.Close()
}
