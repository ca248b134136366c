package stores

import (
	"context"
	"errors"
	"io"
	"net/url"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/clock"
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

// reopenAfter is the least age at which a store is opened again because a request was refused. It keeps a lasting lack
// of permission from doubling the requests.
const reopenAfter = 5 * time.Second

// withRotation returns an opener whose stores follow their credentials, wherever those come from.
func withRotation(open objstore.Opener) objstore.Opener {
	return func(ctx context.Context, u *url.URL) (objstore.Store, error) {
		lasting := context.WithoutCancel(ctx) // it has the counter of the store's requests
		r := &rotating{query: secret.QueryOf(u), url: *u}
		r.open = func(u *url.URL) (objstore.Store, error) { return open(lasting, u) }
		if _, err := r.refresh(nil); err != nil {
			return nil, err
		}
		return r, nil
	}
}

// A rotating store looks for new credentials when a call fails, and then repeats the call. Those in the URL come from
// secrets, which it compares. The driver finds all others when it is opened, so after a refusal it is opened again.
// Credentials that work are kept, because the files of a key pair are not replaced at the same instant.
type rotating struct {
	open  func(*url.URL) (objstore.Store, error)
	query secret.Value

	mu    sync.Mutex // guards the rest
	url   url.URL
	store *opened
}

// An opened is a store with one set of credentials. Its address identifies it, since a Store may not be comparable.
type opened struct {
	objstore.Store
	at time.Time
}

// refresh returns a store with the current credentials. refused is the store whose call was refused, or nil.
func (r *rotating) refresh(refused *opened) (*opened, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	u, now := r.url, clock.Wall().Now()
	if r.query.Refers() {
		u.RawQuery = r.query.Reveal()
	}
	if r.store != nil && u == r.url && (r.store != refused || now.Sub(refused.at) < reopenAfter) {
		return r.store, nil
	}
	store, err := r.open(&u)
	if err != nil {
		return nil, err
	}
	if r.store != nil {
		_ = r.store.Close() // the cloud drivers only close idle connections, so calls in flight go on
	}
	r.store, r.url = &opened{store, now}, u
	return r.store, nil
}

// renew returns the store with which to repeat a call of used that has ended with err, or else the call's error.
func (r *rotating) renew(ctx context.Context, used *opened, err error) (*opened, error) {
	is := func(class error) bool { return errors.Is(err, class) }
	if err == nil || is(objstore.ErrNotFound) || is(objstore.ErrExists) || is(objstore.ErrRange) || ctx.Err() != nil {
		return nil, err
	}
	refused := used
	if is(objstore.ErrRetry) || is(objstore.ErrAmbiguous) {
		refused = nil
	}
	store, openErr := r.refresh(refused)
	switch {
	case openErr != nil:
		return nil, errors.Join(err, openErr)
	case store == used, is(objstore.ErrAmbiguous): // a repeated write could find its own object
		return nil, err
	}
	return store, nil
}

func (r *rotating) current() *opened {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.store
}

func (r *rotating) do(ctx context.Context, call func(objstore.Store) error) error {
	used := r.current()
	store, err := r.renew(ctx, used, call(used))
	if store == nil {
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
	store, err := r.refresh(nil)
	if err != nil {
		return err
	}
	err = call(store)
	_, _ = r.renew(ctx, store, err) // for the caller's next try
	return err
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
