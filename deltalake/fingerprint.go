package deltalake

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
)

// fingerprintBytes is how much of a commit a fingerprint covers. Every writer puts a time, a transaction id or the
// name of a new file that early.
const fingerprintBytes = 4096

// A Fingerprint identifies one version of one table, wherever its folder is. A path does not: the table at a path
// can be dropped and created again, swapped for another, or put back from an older copy. A Fingerprint marshals to
// JSON for a checkpoint. The zero value fits every table.
type Fingerprint struct {
	Table   string `json:"table"` // the id in the table's metadata
	Version int64  `json:"version"`
	Bytes   int64  `json:"bytes,omitempty"` // at the start of the version's commit that Sum covers; 0: it was cleaned up
	Sum     string `json:"sum,omitempty"`
}

// A commitDigest is the part of a Fingerprint that comes from the commit's file.
type commitDigest struct {
	bytes int64
	sum   string
}

func digestOf(commit []byte) commitDigest {
	head := commit[:min(len(commit), fingerprintBytes)]
	sum := sha256.Sum256(head)
	return commitDigest{int64(len(head)), hex.EncodeToString(sum[:12])}
}

// readDigest digests the first n bytes of a commit, or all of a shorter one.
func readDigest(ctx context.Context, store Store, version, n int64) (commitDigest, error) {
	data, err := store.GetRange(ctx, commitPath(version), 0, n)
	if err != nil && !errors.Is(err, ErrNotFound) && ctx.Err() == nil { // stores have no common error for a short object
		data, err = store.Get(ctx, commitPath(version))
	}
	if err != nil {
		return commitDigest{}, fmt.Errorf("deltalake: version %d: %w", version, err)
	}
	return digestOf(data[:min(int64(len(data)), n)]), nil
}

// Fingerprint identifies the snapshot's version.
func (s *Snapshot) Fingerprint() Fingerprint {
	if s.version < 0 {
		return Fingerprint{}
	}
	return Fingerprint{s.metadata.ID, s.version, s.digest.bytes, s.digest.sum}
}

// ReadFingerprint identifies the newest version of a table without reading its list of files.
func ReadFingerprint(ctx context.Context, store Store) (Fingerprint, error) {
	h, err := ReadHead(ctx, store, TableOptions{})
	if err != nil {
		return Fingerprint{}, err
	}
	d, err := readDigest(ctx, store, h.Version, fingerprintBytes)
	if err != nil && !errors.Is(err, ErrNotFound) {
		return Fingerprint{}, err
	}
	return Fingerprint{h.Metadata.ID, h.Version, d.bytes, d.sum}, nil
}

// A ReplacedError says that a folder no longer holds the table that was read there. A Table that returns it keeps
// doing so until its table is put back; Open reads whatever is there now.
type ReplacedError struct {
	Was Fingerprint
	Now *Head // nil: there is no table
}

func (e *ReplacedError) Error() string {
	switch {
	case e.Now == nil:
		return fmt.Sprintf("deltalake: table %s is no longer there: it was dropped, renamed or deleted", e.Was.Table)
	case e.Now.Metadata.ID != e.Was.Table:
		return fmt.Sprintf("deltalake: table %s was replaced by another table, %s, at the same path", e.Was.Table, e.Now.Metadata.ID)
	case e.Now.Version < e.Was.Version:
		return fmt.Sprintf("deltalake: the table went back from version %d to %d: its folder was replaced by an older copy", e.Was.Version, e.Now.Version)
	}
	return fmt.Sprintf("deltalake: version %d is not the commit that it was: the table's folder was replaced by a copy with a different history", e.Was.Version)
}

// Check returns a *ReplacedError unless the table at the root of store is at f's version or descends from it. That
// takes one small read, unless the version's commit has been cleaned up.
func (f Fingerprint) Check(ctx context.Context, store Store) error {
	_, err := f.check(ctx, store)
	return err
}

// check is Check. outrun tells that the commit was cleaned up and newer versions exist: the absence of the next
// commit then proves nothing.
func (f Fingerprint) check(ctx context.Context, store Store) (outrun bool, err error) {
	newest, err := f.outrunBy(ctx, store)
	return newest != nil, err
}

// outrunBy is check. If f is outrun, it returns the newest version without its files.
func (f Fingerprint) outrunBy(ctx context.Context, store Store) (*Snapshot, error) {
	if f.Table == "" {
		return nil, nil
	}
	differs := false
	if f.Bytes > 0 {
		d, err := readDigest(ctx, store, f.Version, f.Bytes)
		if err == nil && d.sum != f.Sum { // a body may have been cut on its way
			d, err = readDigest(ctx, store, f.Version, f.Bytes)
		}
		if err == nil && d.sum == f.Sum {
			return nil, nil
		}
		if differs = err == nil; !differs && !errors.Is(err, ErrNotFound) {
			return nil, err
		}
	}
	var h *Head
	l, err := openStream(ctx, store, -1, anyCheckpoint, TableOptions{}) // a checksum file would not show a gap in the log
	if err == nil {
		h = l.head.asHead()
	}
	switch {
	case errors.Is(err, ErrNotFound), errors.As(err, new(*VersionError)):
		return nil, &ReplacedError{Was: f}
	case err != nil:
		return nil, err
	case differs || h.Metadata.ID != f.Table || h.Version < f.Version:
		return nil, &ReplacedError{f, h}
	case h.Version == f.Version:
		return nil, nil
	}
	return l.head, nil
}

// stillThere returns a *ReplacedError when the store no longer holds the snapshot's table.
func (s *Snapshot) stillThere(ctx context.Context) error {
	return s.Fingerprint().Check(ctx, s.table.store)
}

// confirm runs after a commit on top of base was written. No store can make a write depend on another object, so
// the table may have left between the check and the write. Then the commit and its checksum are taken back, lest they
// damage the next table at this path. moved tells that the commit was made in time, and left with its table.
func (t *Table) confirm(ctx context.Context, base *Snapshot, commit, checksum []byte) (moved bool, err error) {
	ctx = context.WithoutCancel(ctx)
	newest, err := base.Fingerprint().outrunBy(ctx, t.store)
	if version := base.version + 1; newest != nil && version < min(newest.Sealed(), newest.base) {
		return false, t.withdrawFromCut(ctx, version)
	}
	replaced, ok := errors.AsType[*ReplacedError](err)
	if !ok {
		return false, nil // the commit stands, also where the store does not answer now
	}
	withdraw := func(path string, written []byte) (bool, error) {
		data, err := t.store.Get(ctx, path)
		if errors.Is(err, ErrNotFound) || err == nil && !bytes.Equal(data, written) {
			return false, nil
		}
		if err != nil {
			return true, err
		}
		return true, t.store.Delete(ctx, path)
	}
	_, sumErr := withdraw(checksumPath(base.version+1), checksum)
	stray, err := withdraw(commitPath(base.version+1), commit)
	if !stray {
		return true, nil
	}
	// Not wrapped: on an object store the commit may also have been copied with its table, so it must not be retried.
	return false, errors.Join(fmt.Errorf("%v; that happened while version %d was written", replaced, base.version+1), err, sumErr)
}
