package checkpoint

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
)

// This file writes and reads savepoint folders. Such a folder is self-contained and can be moved, because it refers to
// its files by relative names. In this file, the root of an Objects' store is the folder. It is written in this order:
//
//	savepoint.json   the summary: reserves the folder, and has the hash of the manifest
//	state-N.data     the state files
//	manifest.json    the list of all state, like Flink's _metadata
//
// Invariants:
//   - A folder holds one savepoint. The summary is written with put-if-absent, so of two that race for it, one wins.
//   - A folder is complete exactly when it has the manifest, and that must match the hash in the summary.
//   - An interrupted copy of the same savepoint can be repeated into the same folder.
//
// Format: docs/internals/format/manifest.md.

const (
	summaryName   = "savepoint.json"
	folderVersion = 1
)

// A summary is the content of savepoint.json.
type summary struct {
	Version   int               `json:"version"`
	Pipeline  dataflow.Pipeline `json:"pipeline"`
	Epoch     dataflow.Epoch    `json:"epoch"`
	Manifest  string            `json:"manifest_sha256"`
	Committed bool              `json:"output_committed"` // see Source.Committed
}

var (
	// ErrNotEmpty reports a target folder that holds something else.
	ErrNotEmpty = errors.New("the folder is not empty: name a new folder for each savepoint")
	// ErrNoFolder reports a location that is not a savepoint folder.
	ErrNoFolder = errors.New("it has no " + summaryName)
)

// CheckEmpty returns ErrNotEmpty if the store holds any object.
func (o Objects) CheckEmpty(ctx context.Context) error {
	return o.Backoff().Do(ctx, func() error {
		page, err := o.Store.List(ctx, "", "", 1)
		if err == nil && len(page) > 0 {
			return ErrNotEmpty
		}
		return err
	})
}

// WriteFolder writes the checkpoint as a savepoint folder. The folder must be empty, or hold an earlier copy of the
// same checkpoint, so that a copy which was interrupted can be repeated.
func (s *Source) WriteFolder(ctx context.Context, to Objects) error {
	repacked, _ := repack(s.Manifest, "")
	// The summary needs the manifest's hash before any file is copied. CopyFiles arrives at the same layout.
	manifest, hash, err := repacked.Encode()
	if err != nil {
		return err
	}
	err = to.reserveFolder(ctx, summary{folderVersion, repacked.Pipeline, repacked.Epoch, hash, s.Committed})
	if err != nil {
		return err
	}
	if _, err := s.CopyFiles(ctx, to, ""); err != nil {
		return err
	}
	return to.overwrite(ctx, manifestName, manifest)
}

// reserveFolder writes the summary, or accepts one of the same savepoint. It returns ErrNotEmpty if the folder holds
// anything else.
func (o Objects) reserveFolder(ctx context.Context, s summary) error {
	b, err := json.Marshal(s)
	if err != nil {
		return err
	}
	existing, err := o.readSummary(ctx)
	switch {
	case errors.Is(err, ErrNoFolder):
		if err := o.CheckEmpty(ctx); err != nil {
			return err
		}
		if err = o.putOnce(ctx, summaryName, b); errors.Is(err, ErrFenced) { // another savepoint won the race
			return ErrNotEmpty
		}
		return err
	case errors.Is(err, errSummary), err == nil && existing.Manifest != s.Manifest:
		return ErrNotEmpty
	case err == nil && s.Committed && !existing.Committed: // the sinks have committed since the earlier copy
		return o.overwrite(ctx, summaryName, b)
	}
	return err
}

// errSummary reports a summary that is damaged, or of a newer version.
var errSummary = errors.New(summaryName + " cannot be read")

func (o Objects) readSummary(ctx context.Context) (s summary, err error) {
	b, err := o.readAll(ctx, summaryName)
	if errors.Is(err, objstore.ErrNotFound) {
		return s, ErrNoFolder
	}
	if err != nil {
		return s, err
	}
	if json.Unmarshal(b, &s) != nil || s.Version < 1 {
		return s, fmt.Errorf("%w: it is damaged", errSummary)
	}
	if s.Version > folderVersion {
		return s, fmt.Errorf("%w: it has version %d, and this weir reads up to %d: use a newer weir", errSummary, s.Version, folderVersion)
	}
	return s, nil
}

// ReadFolder returns the checkpoint in a savepoint folder. It verifies the manifest, but does not read the state.
func (o Objects) ReadFolder(ctx context.Context) (*Source, error) {
	s, err := o.readSummary(ctx)
	if err != nil {
		return nil, err
	}
	b, err := o.readAll(ctx, manifestName)
	if errors.Is(err, objstore.ErrNotFound) {
		return nil, fmt.Errorf("it has no %s, so the copy did not finish: repeat it with weir savepoint %s --copy %d --to URL", manifestName, s.Pipeline, s.Epoch)
	}
	if err != nil {
		return nil, err
	}
	hash := HashOf(b)
	if hash != s.Manifest {
		return nil, &CorruptError{Object: manifestName, Epoch: s.Epoch, Err: fmt.Errorf("its hash is %s, and %s says %s", hash, summaryName, s.Manifest)}
	}
	m, err := Decode(b)
	if err != nil {
		return nil, err
	}
	return &Source{Objects: o, Manifest: m, Committed: s.Committed}, nil
}

func (o Objects) readAll(ctx context.Context, key string) (b []byte, err error) {
	err = o.Backoff().Do(ctx, func() (err error) {
		b, err = objstore.ReadAll(ctx, o.Store, key)
		return err
	})
	return b, err
}

func (o Objects) overwrite(ctx context.Context, key string, b []byte) error {
	return o.Backoff().Rewrite(ctx, func() error { return objstore.PutBytes(ctx, o.Store, key, b) })
}
