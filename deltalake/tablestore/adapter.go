package tablestore

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/objstore"
)

// heldBytes is what of a new object is kept in memory, so that its put can be
// repeated; a larger one is streamed and cannot.
const heldBytes = 16 << 20

// Adapt makes an object store a table's store. Passing failures are waited out, and
// so is the lost answer of a write that may happen twice. That of a put-if-absent is
// left to the table, which reads back.
func Adapt(s objstore.Store, wait objstore.Backoff) deltalake.Store { return &table{s, wait} }

type table struct {
	s    objstore.Store
	wait objstore.Backoff
}

// translate gives the table its own sentinels.
func translate(err error) error {
	switch {
	case errors.Is(err, objstore.ErrNotFound):
		return fmt.Errorf("%w: %w", deltalake.ErrNotFound, err)
	case errors.Is(err, objstore.ErrExists):
		return fmt.Errorf("%w: %w", deltalake.ErrExists, err)
	}
	return err
}

func (t *table) Get(ctx context.Context, path string) (b []byte, err error) {
	err = t.wait.Do(ctx, func() (e error) { b, e = objstore.ReadAll(ctx, t.s, path); return e })
	return b, translate(err)
}

func (t *table) GetRange(ctx context.Context, path string, off, n int64) (b []byte, err error) {
	if n < 0 || off < 0 {
		return nil, fmt.Errorf("range of %d bytes from %d of %s", n, off, path)
	}
	err = t.wait.Do(ctx, func() (e error) { b, e = objstore.ReadRange(ctx, t.s, path, off, n); return e })
	return b, translate(err)
}

func (t *table) Stat(ctx context.Context, path string) (deltalake.ObjectInfo, error) {
	var i objstore.Info
	err := t.wait.Do(ctx, func() (e error) { i, e = t.s.Stat(ctx, path); return e })
	return deltalake.ObjectInfo{Path: path, Size: i.Size, Modified: i.ModTime, ETag: i.ETag}, translate(err)
}

func (t *table) List(ctx context.Context, prefix, after string) iter.Seq2[deltalake.ObjectInfo, error] {
	return func(yield func(deltalake.ObjectInfo, error) bool) {
		for {
			var page []objstore.Info
			err := t.wait.Do(ctx, func() (e error) { page, e = t.s.List(ctx, prefix, after, 0); return e })
			if err != nil {
				yield(deltalake.ObjectInfo{}, translate(err))
				return
			}
			for _, i := range page {
				if !yield(deltalake.ObjectInfo{Path: i.Key, Size: i.Size, Modified: i.ModTime, ETag: i.ETag}, nil) {
					return
				}
			}
			if objstore.LastPage(page) {
				return
			}
			after = page[len(page)-1].Key
		}
	}
}

func (t *table) Put(ctx context.Context, path string, data []byte) error {
	return translate(t.wait.Rewrite(ctx, func() error { return objstore.PutBytes(ctx, t.s, path, data) }))
}

func (t *table) PutIfAbsent(ctx context.Context, path string, data []byte) error {
	return translate(t.wait.Do(ctx, func() error { return objstore.PutBytesIfAbsent(ctx, t.s, path, data) }))
}

// Copy makes dst an equal object to src, inside the store.
func (t *table) Copy(ctx context.Context, dst, src string) error {
	return translate(t.wait.Rewrite(ctx, func() error { return t.s.Copy(ctx, dst, src) }))
}

func (t *table) Delete(ctx context.Context, path string) error {
	return translate(t.wait.Rewrite(ctx, func() error { return t.s.Delete(ctx, path) }))
}

func (t *table) Create(ctx context.Context, path string) (deltalake.ObjectWriter, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return &writer{t: t, ctx: ctx, path: path}, nil
}

// A writer keeps a small object and streams a large one.
type writer struct {
	t      *table
	ctx    context.Context
	path   string
	held   []byte
	stream *objstore.Writer
	over   bool
}

func (w *writer) Write(p []byte) (int, error) {
	if w.stream != nil {
		return w.stream.Write(p)
	}
	w.held = append(w.held, p...)
	if len(w.held) < heldBytes {
		return len(p), nil
	}
	w.stream = objstore.NewWriter(w.ctx, w.t.s.Put, w.path)
	if _, err := w.stream.Write(w.held); err != nil {
		return 0, err
	}
	w.held = nil
	return len(p), nil
}

func (w *writer) Close() error {
	if w.over {
		return fmt.Errorf("the upload of %s has ended", w.path)
	}
	w.over = true
	if w.stream != nil {
		return translate(w.stream.Close())
	}
	return w.t.Put(w.ctx, w.path, w.held)
}

func (w *writer) Abort() error {
	if w.over {
		return nil
	}
	w.over = true
	if w.stream != nil {
		w.stream.Abort()
	}
	return nil
}
