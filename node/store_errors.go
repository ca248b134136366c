package node

import (
	"context"
	"errors"
	"io"

	"github.com/weirstream/weir/internal/objstore"
)

// This file wraps the cluster's checkpoint store so that its failures can be recognized. A location that a user has
// named fails with the same errors from the same drivers, but that is the user's problem and not the cluster's. The
// wrapper changes neither the text of an error nor what else it matches.

// ErrStore matches the failures of the cluster's own checkpoint store.
var ErrStore = errors.New("the checkpoint store failed")

// taggingStore is a store whose failures match ErrStore.
type taggingStore struct{ objstore.Store }

type storeError struct{ error }

func (e storeError) Unwrap() error { return e.error }

func (storeError) Is(target error) bool { return target == ErrStore }

// tagStoreError makes an error match ErrStore, unless it is a normal answer of a working store, such as "not found".
func tagStoreError(err error) error {
	if err == nil || errors.Is(err, objstore.ErrNotFound) || errors.Is(err, objstore.ErrExists) || errors.Is(err, objstore.ErrKey) {
		return err
	}
	return storeError{err}
}

func (s taggingStore) Get(ctx context.Context, key string) (io.ReadCloser, objstore.Info, error) {
	r, info, err := s.Store.Get(ctx, key)
	return r, info, tagStoreError(err)
}

func (s taggingStore) GetRange(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	r, err := s.Store.GetRange(ctx, key, offset, length)
	return r, tagStoreError(err)
}

func (s taggingStore) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	return tagStoreError(s.Store.Put(ctx, key, body, size))
}

func (s taggingStore) PutIfAbsent(ctx context.Context, key string, body io.Reader, size int64) error {
	return tagStoreError(s.Store.PutIfAbsent(ctx, key, body, size))
}

func (s taggingStore) Copy(ctx context.Context, dst, src string) error {
	return tagStoreError(s.Store.Copy(ctx, dst, src))
}

func (s taggingStore) List(ctx context.Context, prefix, startAfter string, limit int) ([]objstore.Info, error) {
	all, err := s.Store.List(ctx, prefix, startAfter, limit)
	return all, tagStoreError(err)
}

func (s taggingStore) Stat(ctx context.Context, key string) (objstore.Info, error) {
	info, err := s.Store.Stat(ctx, key)
	return info, tagStoreError(err)
}

func (s taggingStore) Delete(ctx context.Context, key string) error {
	return tagStoreError(s.Store.Delete(ctx, key))
}
