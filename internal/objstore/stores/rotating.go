package stores

import (
	"context"
	"errors"
	"io"
	"net/url"
	"sync"

	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
)

// followSecrets wraps the openers whose URLs can have credentials.
func followSecrets(o objstore.Openers) objstore.Openers {
	for scheme, open := range o {
		if scheme != "hdfs" {
			o[scheme] = withRotation(open)
		}
	}
	return o
}

// withRotation returns an opener whose stores follow the secrets that their URL was resolved from.
func withRotation(open objstore.Opener) objstore.Opener {
	return func(ctx context.Context, u *url.URL) (objstore.Store, error) {
		query := secret.QueryOf(u)
		if !query.Refers() {
			return open(ctx, u)
		}
		r := &rotating{open: open, query: query, url: *u}
		if _, err := r.refresh(ctx); err != nil {
			return nil, err
		}
		return r, nil
	}
}

// A rotating store reads its secrets again when a call fails, and repeats the call if they have changed. It keeps
// credentials that work, because the files of a key pair are not replaced at the same instant.
type rotating struct {
	open  objstore.Opener
	query secret.Value

	mu    sync.Mutex // guards the rest
	url   url.URL
	store *opened
}

// An opened is a store with one set of credentials. Its address identifies it, since a Store may not be comparable.
type opened struct{ objstore.Store }

// refresh returns a store with the current credentials.
func (r *rotating) refresh(ctx context.Context) (*opened, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	u := r.url
	u.RawQuery = r.query.Reveal()
	if r.store != nil && u == r.url {
		return r.store, nil
	}
	store, err := r.open(ctx, &u)
	if err != nil {
		return nil, err
	}
	if r.store != nil {
		_ = r.store.Close() // the cloud drivers only close idle connections, so calls in flight go on
	}
	r.store, r.url = &opened{store}, u
	return r.store, nil
}

func (r *rotating) current() *opened {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.store
}

func (r *rotating) do(ctx context.Context, call func(objstore.Store) error) error {
	used := r.current()
	err := call(used)
	if err == nil || errors.Is(err, objstore.ErrNotFound) || errors.Is(err, objstore.ErrExists) || ctx.Err() != nil {
		return err
	}
	store, openErr := r.refresh(ctx)
	switch {
	case openErr != nil:
		return errors.Join(err, openErr)
	case store == used, errors.Is(err, objstore.ErrAmbiguous): // a repeated write could find its own object
		return err
	}
	return call(store)
}

// write is do for a call that consumes a body. One that cannot be read twice is sent with the newest credentials.
func (r *rotating) write(ctx context.Context, body io.Reader, call func(objstore.Store) error) error {
	if seeker, ok := body.(io.Seeker); ok {
		if start, err := seeker.Seek(0, io.SeekCurrent); err == nil {
			return r.do(ctx, func(s objstore.Store) error {
				if _, err := seeker.Seek(start, io.SeekStart); err != nil {
					return err
				}
				return call(s)
			})
		}
	}
	store, err := r.refresh(ctx)
	if err != nil {
		return err
	}
	return call(store)
}

// Get implements objstore.Store, as do the other methods.
func (r *rotating) Get(ctx context.Context, key string) (body io.ReadCloser, info objstore.Info, err error) {
	err = r.do(ctx, func(s objstore.Store) (err error) { body, info, err = s.Get(ctx, key); return err })
	return body, info, err
}

func (r *rotating) GetRange(ctx context.Context, key string, offset, length int64) (body io.ReadCloser, err error) {
	err = r.do(ctx, func(s objstore.Store) (err error) { body, err = s.GetRange(ctx, key, offset, length); return err })
	return body, err
}

func (r *rotating) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	return r.write(ctx, body, func(s objstore.Store) error { return s.Put(ctx, key, body, size) })
}

func (r *rotating) PutIfAbsent(ctx context.Context, key string, body io.Reader, size int64) error {
	return r.write(ctx, body, func(s objstore.Store) error { return s.PutIfAbsent(ctx, key, body, size) })
}

func (r *rotating) Copy(ctx context.Context, dst, src string) error {
	return r.do(ctx, func(s objstore.Store) error { return s.Copy(ctx, dst, src) })
}

func (r *rotating) List(ctx context.Context, prefix, after string, limit int) (page []objstore.Info, err error) {
	err = r.do(ctx, func(s objstore.Store) (err error) { page, err = s.List(ctx, prefix, after, limit); return err })
	return page, err
}

func (r *rotating) Stat(ctx context.Context, key string) (info objstore.Info, err error) {
	err = r.do(ctx, func(s objstore.Store) (err error) { info, err = s.Stat(ctx, key); return err })
	return info, err
}

func (r *rotating) Delete(ctx context.Context, key string) error {
	return r.do(ctx, func(s objstore.Store) error { return s.Delete(ctx, key) })
}

func (r *rotating) Close() error { return r.current().Close() }
