package stores

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path"
	"strconv"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
)

// errUnconditional reports a server that accepts the condition of a write and ignores it.
var errUnconditional = errors.New("the store ignores conditional writes")

const (
	probePrefix = "_weir_probe_" // readers of tables and folders skip names that begin with an underscore

	refusalLifetime = time.Minute // after which a server is probed again, because it may have been upgraded
	cleanupTimeout  = 5 * time.Second
)

// verdicts has a *verdict for each bucket. It belongs to the process, because every table opens a store of its own.
var verdicts sync.Map

// A verdict is what the last probe of a bucket found.
type verdict struct {
	lock         chan struct{} // guards the other fields; unlike with a mutex, waiting for it can be canceled
	passed       bool
	refusedUntil time.Time
}

// probing makes the stores of a driver test their server before the first conditional write.
func probing(open objstore.Opener) objstore.Opener {
	return func(ctx context.Context, u *url.URL) (objstore.Store, error) {
		name, options, wanted := objstore.Redact(u.String()), u.Query(), true
		if options.Has(objstore.ProbeOption) {
			var err error
			if wanted, err = strconv.ParseBool(options.Get(objstore.ProbeOption)); err != nil {
				return nil, fmt.Errorf("objstore: open %s: %s must be true or false", name, objstore.ProbeOption)
			}
			options.Del(objstore.ProbeOption)
			u = new(*u)
			u.RawQuery = options.Encode()
		}
		s, err := open(ctx, u)
		if err != nil || !wanted {
			return s, err
		}
		bucket := url.URL{Scheme: u.Scheme, User: u.User, Host: u.Host, RawQuery: options.Encode()}
		v, _ := verdicts.LoadOrStore(sha256.Sum256([]byte(bucket.String())), &verdict{lock: make(chan struct{}, 1)})
		return &probed{Store: s, name: name, verdict: v.(*verdict)}, nil
	}
}

// A probed store makes no conditional write unless its server has rejected one that it had to reject.
type probed struct {
	objstore.Store
	name    string
	verdict *verdict
}

func (s *probed) PutIfAbsent(ctx context.Context, key string, body io.Reader, size int64) error {
	if err := objstore.Check(ctx, key); err != nil {
		return err
	}
	switch err := s.check(ctx, key); {
	case err == nil:
		return s.Store.PutIfAbsent(ctx, key, body, size)
	case errors.Is(err, errUnconditional):
		return fmt.Errorf("%s: %w, so concurrent commits would overwrite each other: upgrade its server, or add "+
			"%s=false to its URL if it never has more than one writer", s.name, err, objstore.ProbeOption)
	case errors.Is(err, objstore.ErrAmbiguous): // that is about the probe, and the caller's object was not sent
		return fmt.Errorf("test conditional writes before writing %s: %v: %w", key, err, objstore.ErrRetry)
	default:
		return fmt.Errorf("test conditional writes before writing %s: %w", key, err)
	}
}

// check probes the server, unless the result is known.
func (s *probed) check(ctx context.Context, key string) error {
	v := s.verdict
	select {
	case v.lock <- struct{}{}:
		defer func() { <-v.lock }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if v.passed {
		return nil
	}
	if clock.Wall().Now().Before(v.refusedUntil) {
		return errUnconditional
	}
	// The store's root comes first, because the folder of the key may be a log that others are listing.
	denied, err := s.probe(ctx, ".")
	if denied && path.Dir(key) != "." {
		_, err = s.probe(ctx, path.Dir(key))
	}
	v.passed = err == nil
	if errors.Is(err, errUnconditional) {
		v.refusedUntil = clock.Wall().Now().Add(refusalLifetime)
	}
	return err
}

// probe creates one object in a folder twice, and deletes it. denied reports that the folder cannot be written.
func (s *probed) probe(ctx context.Context, folder string) (denied bool, err error) {
	key := path.Join(folder, probePrefix+rand.Text())
	err = objstore.PutBytesIfAbsent(ctx, s.Store, key, []byte("1"))
	if err != nil && !errors.Is(err, objstore.ErrAmbiguous) && !errors.Is(err, objstore.ErrExists) {
		return !objstore.Retryable(err), err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
		defer cancel()
		_ = s.Delete(ctx, key) // a writer that may only append must still be able to write
	}()
	if err == nil {
		// Starting over with another key would never get past a store that allows one write a second to a key.
		err = objstore.Backoff{Tries: 3, First: objstore.RewritePause}.Do(ctx, func() error {
			return objstore.PutBytesIfAbsent(ctx, s.Store, key, []byte("2"))
		})
	}
	switch {
	case err == nil:
		return false, errUnconditional
	case errors.Is(err, objstore.ErrExists):
		return false, nil
	}
	return false, err
}
