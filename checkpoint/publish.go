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

// This file writes and reads the manifests of checkpoints, and their markers, in the object store. A manifest is the
// counterpart of Flink's _metadata file, and an epoch is the id of a checkpoint.
//
// A manifest alone does not make a checkpoint valid, because its epoch may have been aborted after the write. The
// cluster's Raft log decides that. A reader without that log needs one of two proofs, each of which has the manifest's
// hash: a marker object beside the manifest, or an entry in the pipeline's journal (its history in the store).
//
// Invariants:
//   - Manifests and markers are written with put-if-absent and never overwritten. Writing the same bytes again
//     succeeds, and writing other bytes fails with ErrFenced.
//   - A manifest is returned only after its hash was compared with a recorded one.
//   - An unavailable store is never reported as a *CorruptError. A job waits for the first, and gives up the checkpoint
//     for the second.

// ErrFenced reports that another attempt has already written different bytes to the key. The caller must abort the
// epoch: a retry can only fail again.
var ErrFenced = errors.New("checkpoint: fenced by another attempt")

// ErrIncomplete reports a manifest that has no marker and is not in the journal.
var ErrIncomplete = errors.New("checkpoint: epoch has no marker, and its pipeline's journal does not list it: " +
	"it was never completed, has expired, or was copied without the store's folder journal/")

// A Lookup searches the pipeline's journal in a store for the epoch of a manifest. It returns the recorded hash, or ""
// if the epoch is not listed, and whether the epoch counts as finished (see Objects.Finished).
type Lookup func(context.Context, Objects, *Manifest) (hash string, finished bool, err error)

// Objects reads and writes checkpoints in a store, and retries transient errors. Its methods may be called from any
// goroutine.
type Objects struct {
	Store objstore.Store
	// Clock times the pauses between retries. If it is nil there are no pauses, which is for simulations.
	Clock clock.Clock
	// Jitter returns a number in [0, 1) that shortens a pause by up to a half, so that callers that failed together do
	// not retry together. It may be nil.
	Jitter func() float64
	// Journal is consulted for epochs without markers. If it is nil, only markers count.
	Journal Lookup

	// Decoded, if it is not nil, caches the manifests that Load has decoded, by their hash. Load still reads and
	// verifies each. With it, only one goroutine may call Load, and it must not modify the manifests.
	Decoded map[string]*Manifest
}

// Backoff returns the retry policy for calls to the store.
func (o Objects) Backoff() objstore.Backoff {
	b := objstore.Backoff{Jitter: o.Jitter, Sleep: func(ctx context.Context, _ time.Duration) error { return ctx.Err() }}
	if o.Clock != nil {
		b.Sleep = clock.Sleeper(o.Clock)
	}
	return b
}

// Publish writes m to its key unless an object is already there. If the store's response is lost, it reads the object
// back to learn the outcome. It may be called again with the same m.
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

// Mark writes the marker which says that an epoch is complete. It is idempotent.
func (o Objects) Mark(ctx context.Context, p dataflow.Pipeline, ref Ref) error {
	if err := o.putOnce(ctx, MarkerKey(p, ref.Epoch), []byte(ref.Hash)); err != nil {
		return fmt.Errorf("checkpoint: mark epoch %d: %w", ref.Epoch, err)
	}
	return nil
}

// MarkFinished writes the marker which says that all output of an epoch is committed. It is idempotent.
func (o Objects) MarkFinished(ctx context.Context, p dataflow.Pipeline, ref Ref) error {
	if err := o.putOnce(ctx, FinishedKey(p, ref.Epoch), []byte(ref.Hash)); err != nil {
		return fmt.Errorf("checkpoint: mark epoch %d finished: %w", ref.Epoch, err)
	}
	return nil
}

// Finished reports whether a marker or the journal says that all output of m, which is stored at ref, is committed. The
// output of materialized views may be an exception, because views check it themselves.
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

// putOnce writes b to key if nothing is there. It also succeeds if the same bytes are already there.
func (o Objects) putOnce(ctx context.Context, key string, b []byte) error {
	err := o.Backoff().PutOnce(ctx, o.Store, key, b)
	if errors.Is(err, objstore.ErrExists) {
		return fmt.Errorf("%s holds other bytes: %w", key, ErrFenced)
	}
	return err
}

// Load reads the manifest at ref and verifies its hash. It returns a *CorruptError if the hash differs.
func (o Objects) Load(ctx context.Context, ref Ref) (*Manifest, error) {
	var b []byte
	// A wrong hash is retried too, because the bytes may have been damaged only in transit.
	transient := func(err error) bool { return objstore.Retryable(err) || errors.As(err, new(*CorruptError)) }
	err := o.Backoff().While(ctx, transient, func() (err error) {
		b, err = objstore.ReadAll(ctx, o.Store, ref.Key)
		if err != nil {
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
	cached := o.Decoded[ref.Hash]
	if cached != nil {
		return cached, nil
	}
	m, err := Decode(b)
	if err == nil && o.Decoded != nil {
		o.Decoded[ref.Hash] = m
	}
	return m, err
}

// LoadPath reads a manifest by its key or its folder, without the Raft log of the cluster that wrote it. One of the two
// markers, or else the journal, must have its hash.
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
	// A leader may have been lost before it wrote the first marker. Its successor then writes only the second.
	if errors.Is(err, objstore.ErrNotFound) {
		marker, err = objstore.ReadAll(ctx, o.Store, FinishedKey(m.Pipeline, m.Epoch))
	}
	// The periodic checkpoints of a job that may skip checkpoints normally have no markers at all.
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
		return nil, Ref{}, &CorruptError{Object: key, Epoch: m.Epoch,
			Err: fmt.Errorf("its hash is %s, its marker says %s", ref.Hash, marker)}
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
