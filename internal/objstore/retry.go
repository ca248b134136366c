package objstore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/retry"
)

// RewritePause is the least pause after the answer 429. Google Cloud Storage and Cloudflare R2 allow one write a second
// to a key, so a shorter pause would only use up the tries.
const RewritePause = 1100 * time.Millisecond

// A Backoff repeats calls that failed in passing. Its zero value tries 8 times
// over about 6 s, without jitter. It is a value, safe for concurrent use.
type Backoff struct {
	Tries int           // calls in all; 8
	First time.Duration // pause after the first; doubled after each more; 50ms
	Max   time.Duration // longest pause; 5s

	// Sleep waits between tries, returning the cause of ctx when it is done. It is
	// the seam for a fake clock; nil waits in real time.
	Sleep func(ctx context.Context, d time.Duration) error

	// Jitter returns a number in [0, 1) that shortens each pause by up to a half, so
	// that racing callers part; nil means none.
	Jitter func() float64
}

// Do calls f until it returns nil or an error that is not Retryable, or the tries
// are used up; then it returns the last error.
func (b Backoff) Do(ctx context.Context, f func() error) error { return b.While(ctx, Retryable, f) }

// Rewrite is Do for a write that may happen twice, such as Put, Copy and Delete: one whose
// answer was lost is repeated too.
func (b Backoff) Rewrite(ctx context.Context, f func() error) error {
	return b.While(ctx, func(err error) bool { return errors.Is(err, ErrRetry) || errors.Is(err, ErrAmbiguous) }, f)
}

// While is Do with passing as the judge of which errors may pass.
func (b Backoff) While(ctx context.Context, passing func(error) bool, f func() error) error {
	loop := b.start()
	for {
		err := f()
		if err == nil || !passing(err) || loop.Last() {
			return err
		}
		if cause := loop.Wait(ctx); cause != nil {
			return fmt.Errorf("%w (gave up waiting: %w)", err, cause)
		}
	}
}

// PutOnce writes the object if there is none, and settles lost answers by reading
// back: nil means that the object under key now has the bytes of body, ErrExists
// that it has others. Body must name its writer, by a uuid for instance: two
// writers of equal bytes would both be told that theirs is there.
//
// An error that wraps ErrAmbiguous remains only when the tries are used up; then
// the object may still appear.
func (b Backoff) PutOnce(ctx context.Context, s Store, key string, body []byte) error {
	lost := false // an earlier try may have happened
	loop := b.start()
	for {
		err := PutBytesIfAbsent(ctx, s, key, body)
		if err == nil {
			return nil
		}
		ambiguous := errors.Is(err, ErrAmbiguous)
		lost = lost || ambiguous
		if ambiguous || errors.Is(err, ErrExists) {
			var there []byte
			readErr := b.Do(ctx, func() (e error) {
				there, e = ReadAll(ctx, s, key)
				return e
			})
			switch {
			case readErr == nil && bytes.Equal(there, body):
				return nil
			case readErr == nil:
				return fmt.Errorf("objstore: put %s: %w", key, ErrExists)
			case !errors.Is(readErr, ErrNotFound):
				return fmt.Errorf("objstore: put %s: %w: read it back: %w", key, ErrAmbiguous, readErr)
			}
		} else if !Retryable(err) {
			return settle(err, lost)
		}
		if loop.Last() {
			return settle(err, lost)
		}
		if cause := loop.Wait(ctx); cause != nil {
			return settle(fmt.Errorf("%w (gave up waiting: %w)", err, cause), lost)
		}
	}
}

func settle(err error, lost bool) error {
	if lost && !errors.Is(err, ErrAmbiguous) {
		return fmt.Errorf("%w: %w", ErrAmbiguous, err)
	}
	return err
}

// start fills in the defaults.
func (b Backoff) start() retry.Loop {
	return retry.Policy{
		Tries:  cmp.Or(max(b.Tries, 0), 8),
		First:  cmp.Or(max(b.First, 0), 50*time.Millisecond),
		Max:    cmp.Or(max(b.Max, 0), 5*time.Second),
		Jitter: b.Jitter,
		Sleep:  b.Sleep,
	}.Start(clock.Wall())
}
