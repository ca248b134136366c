package meter

import (
	"bytes"
	"context"
	"io"

	"github.com/weirstream/weir/internal/objstore"
)

// Store returns s with its requests recorded and delayed.
func (m *Meter) Store(s objstore.Store) objstore.Store { return &store{s, m} }

type store struct {
	objstore.Store
	m *Meter
}

func (s *store) Get(ctx context.Context, key string) (io.ReadCloser, objstore.Info, error) {
	s.m.wait(ctx)
	r, info, err := s.Store.Get(ctx, key)
	s.m.record(Get, key, info.Size)
	return r, info, err
}

func (s *store) GetRange(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	s.m.wait(ctx)
	var b []byte
	r, err := s.Store.GetRange(ctx, key, offset, length)
	if err == nil {
		defer r.Close()
		b, err = io.ReadAll(r)
	}
	s.m.record(Get, key, int64(len(b)))
	if err != nil {
		return nil, err
	}
	return io.NopCloser(bytes.NewReader(b)), nil
}

func (s *store) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	return s.put(ctx, key, body, func(r io.Reader) error { return s.Store.Put(ctx, key, r, size) })
}

func (s *store) PutIfAbsent(ctx context.Context, key string, body io.Reader, size int64) error {
	return s.put(ctx, key, body, func(r io.Reader) error { return s.Store.PutIfAbsent(ctx, key, r, size) })
}

// put reads the body before it waits, as the drivers of the clouds do.
func (s *store) put(ctx context.Context, key string, body io.Reader, send func(io.Reader) error) error {
	b, err := io.ReadAll(body)
	if err != nil {
		return err
	}
	s.m.wait(ctx)
	defer s.m.record(Put, key, int64(len(b)))
	return send(bytes.NewReader(b))
}

func (s *store) Copy(ctx context.Context, dst, src string) error {
	s.m.wait(ctx)
	defer s.m.record(Put, dst, 0)
	return s.Store.Copy(ctx, dst, src)
}

// List has the page size of S3, and marks the end of the listing as S3 does.
func (s *store) List(ctx context.Context, prefix, startAfter string, limit int) ([]objstore.Info, error) {
	s.m.wait(ctx)
	defer s.m.record(List, prefix, 0)
	if limit <= 0 || limit > pageSize {
		limit = pageSize
	}
	page, err := s.Store.List(ctx, prefix, startAfter, limit)
	if err != nil || objstore.LastPage(page) {
		return page, err
	}
	last := &page[len(page)-1]
	next, err := s.Store.List(ctx, prefix, last.Key, 1)
	last.Last = err == nil && len(next) == 0
	return page, nil
}

func (s *store) Stat(ctx context.Context, key string) (objstore.Info, error) {
	s.m.wait(ctx)
	defer s.m.record(Head, key, 0)
	return s.Store.Stat(ctx, key)
}

func (s *store) Delete(ctx context.Context, key string) error {
	s.m.wait(ctx)
	defer s.m.record(Delete, key, 0)
	return s.Store.Delete(ctx, key)
}
