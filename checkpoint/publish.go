package checkpoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/objstore"
)

// ErrFenced reports that another attempt's manifest lies at the epoch's path.
// The caller must give the epoch up: retrying can only lose again.
var ErrFenced = errors.New("checkpoint: fenced by another attempt")

// ErrIncomplete reports a manifest that has no marker and is not in the journal.
var ErrIncomplete = errors.New("checkpoint: epoch has no marker, and its pipeline's journal does not list it: " +
	"it was never completed, has expired, or was copied without the store's folder journal/")

// A Lookup returns what its pipeline's journal in a store says of a manifest: its hash, and what Finished is to report.
// The hash is "" if the journal does not list the epoch.
type Lookup func(context.Context, Objects, *Manifest) (hash string, finished bool, err error)

// Objects is how manifests and markers are read and written: with patience where the
// store's answer may be another one a moment later. Its methods may be used from any
// goroutine.
type Objects struct {
	Store objstore.Store
	// Clock is what pauses between tries go by; nil: they follow one another at once,
	// which is for simulations.
	Clock clock.Clock
	// Jitter returns a number in [0, 1) that shortens a pause by up to a half, so that
	// many who failed together do not try again together; nil: none.
	Jitter func() float64
	// Journal is asked about epochs without markers; nil: only markers count.
	Journal Lookup

	// Decoded, if it is not nil, keeps the manifests that Load has decoded, by their hash. Load still reads and
	// verifies each. It is for one goroutine that does not change them.
	Decoded map[string]*Manifest
}

// Backoff is how often and how far apart calls to the store are tried.
func (o Objects) Backoff() objstore.Backoff {
	b := objstore.Backoff{Jitter: o.Jitter, Sleep: func(ctx context.Context, _ time.Duration) error { return ctx.Err() }}
	if o.Clock != nil {
		b.Sleep = clock.Sleeper(o.Clock)
	}
	return b
}

// Publish puts m at its path if nothing lies there. An ambiguous answer is
// settled by reading back. It may be called again with the same m.
func (o Objects) Publish(ctx context.Context, m *Manifest) (Ref, error) {
	b, hash, err := m.Encode()
	if err != nil {
		return Ref{}, err
	}
	ref := Ref{Epoch: m.Epoch, Kind: m.Kind, Key: ManifestKey(m.Pipeline, m.Epoch), Hash: hash, Bytes: int64(len(b))}
	failpoint.Hit(failpoint.ManifestBeforePut, failpoint.Int("epoch", int64(m.Epoch)))
	if err := o.putOnce(ctx, ref.Key, b); err != nil {
		return Ref{}, fmt.Errorf("checkpoint: publish epoch %d: %w", m.Epoch, err)
	}
	failpoint.Hit(failpoint.ManifestAfterPut, failpoint.Int("epoch", int64(m.Epoch)))
	return ref, nil
}

// Mark puts the marker of a complete epoch. It may be called again.
func (o Objects) Mark(ctx context.Context, p dataflow.Pipeline, ref Ref) error {
	if err := o.putOnce(ctx, MarkerKey(p, ref.Epoch), []byte(ref.Hash)); err != nil {
		return fmt.Errorf("checkpoint: mark epoch %d: %w", ref.Epoch, err)
	}
	return nil
}

// MarkFinished tells clusters that have not the log of this one that all output of
// an epoch is committed. It may be called again.
func (o Objects) MarkFinished(ctx context.Context, p dataflow.Pipeline, ref Ref) error {
	if err := o.putOnce(ctx, FinishedKey(p, ref.Epoch), []byte(ref.Hash)); err != nil {
		return fmt.Errorf("checkpoint: mark epoch %d finished: %w", ref.Epoch, err)
	}
	return nil
}

// Finished reports whether a marker or the journal says that all output of m, which ref names, is committed,
// except perhaps that of views, which check it themselves.
func (o Objects) Finished(ctx context.Context, m *Manifest, ref Ref) (bool, error) {
	got, err := objstore.ReadAll(ctx, o.Store, FinishedKey(m.Pipeline, ref.Epoch))
	if errors.Is(err, objstore.ErrNotFound) {
		hash, finished, err := o.lookUpJournal(ctx, m)
		return finished && hash == ref.Hash, err
	}
	if err != nil {
		return false, fmt.Errorf("checkpoint: whether epoch %d is finished: %w", ref.Epoch, err)
	}
	return string(got) == ref.Hash, nil
}

func (o Objects) lookUpJournal(ctx context.Context, m *Manifest) (string, bool, error) {
	if o.Journal == nil {
		return "", false, nil
	}
	return o.Journal(ctx, o, m)
}

// putOnce puts b at key, or finds that the same bytes are already there.
func (o Objects) putOnce(ctx context.Context, key string, b []byte) error {
	err := o.Backoff().PutOnce(ctx, o.Store, key, b)
	if errors.Is(err, objstore.ErrExists) {
		return fmt.Errorf("%s holds other bytes: %w", key, ErrFenced)
	}
	return err
}

// Load reads the manifest that ref names and compares its hash. A *CorruptError
// says that other bytes were read; that the store does not answer is no such thing.
func (o Objects) Load(ctx context.Context, ref Ref) (*Manifest, error) {
	var b []byte
	transient := func(err error) bool { return objstore.Retryable(err) || errors.As(err, new(*CorruptError)) }
	err := o.Backoff().While(ctx, transient, func() (err error) {
		if b, err = objstore.ReadAll(ctx, o.Store, ref.Key); err != nil {
			return fmt.Errorf("checkpoint: manifest %s: %w", ref.Key, err)
		}
		h := HashOf(b)
		if h != ref.Hash {
			return &CorruptError{Object: ref.Key, Epoch: ref.Epoch, Err: fmt.Errorf("its hash is %s, recorded is %s", h, ref.Hash)}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if m := o.Decoded[ref.Hash]; m != nil {
		return m, nil
	}
	m, err := Decode(b)
	if err == nil && o.Decoded != nil {
		o.Decoded[ref.Hash] = m
	}
	return m, err
}

// LoadPath reads a manifest of an unknown cluster by its folder or object key;
// one of its two markers, or else the journal, must have its hash.
func (o Objects) LoadPath(ctx context.Context, key string) (*Manifest, Ref, error) {
	if path.Base(key) != manifestName {
		key = objstore.JoinKey(key, manifestName)
	}
	b, err := objstore.ReadAll(ctx, o.Store, key)
	if err != nil {
		return nil, Ref{}, fmt.Errorf("checkpoint: manifest %s: %w", key, err)
	}
	m, err := Decode(b)
	if err != nil {
		return nil, Ref{}, fmt.Errorf("%s: %w", key, err)
	}
	marker, err := objstore.ReadAll(ctx, o.Store, MarkerKey(m.Pipeline, m.Epoch))
	if errors.Is(err, objstore.ErrNotFound) { // its leader was lost before the first marker, and the next one finished it
		marker, err = objstore.ReadAll(ctx, o.Store, FinishedKey(m.Pipeline, m.Epoch))
	}
	if errors.Is(err, objstore.ErrNotFound) {
		var hash string
		hash, _, err = o.lookUpJournal(ctx, m)
		if hash == "" {
			return nil, Ref{}, fmt.Errorf("%s: %w", key, cmp.Or(err, ErrIncomplete))
		}
		marker = []byte(hash)
	}
	if err != nil {
		return nil, Ref{}, fmt.Errorf("checkpoint: marker of %s: %w", key, err)
	}
	ref := Ref{Epoch: m.Epoch, Kind: m.Kind, Key: key, Hash: HashOf(b), Bytes: int64(len(b))}
	if string(marker) != ref.Hash {
		return nil, Ref{}, &CorruptError{Object: key, Epoch: m.Epoch, Err: fmt.Errorf("its hash is %s, its marker says %s", ref.Hash, marker)}
	}
	return m, ref, nil
}

// A CorruptError names an object of a checkpoint that cannot be trusted. The
// caller falls back to an older checkpoint where that is allowed, or stops the
// job.
type CorruptError struct {
	Object string
	Epoch  dataflow.Epoch
	Err    error
}

// Error names the object and the epoch.
func (e *CorruptError) Error() string {
	return fmt.Sprintf("checkpoint: object %s of epoch %d is corrupt: %v", e.Object, e.Epoch, e.Err)
}

// Unwrap returns the cause.
func (e *CorruptError) Unwrap() error { return e.Err }
