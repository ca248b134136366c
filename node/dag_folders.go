package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/node/cleanup"
	"github.com/weirstream/weir/node/packs"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/schedule/bundle"
)

// This file supports the submission of a whole folder of DAGs. The client uploads the folder as a bundle, an archive
// that is named by its hash, and then submits each DAG with that hash.
//
// The garbage collector deletes a bundle that no DAG uses once it is packs.KeptFor old. A DAG must never refer to a
// deleted bundle. So an unused bundle that is close to that age counts as missing, and the client uploads it again.

// DAGFolders stores the bundles of DAGs, and retires the DAGs whose files are gone.
type DAGFolders struct{ s *Scheduler }

// DAGFolders returns the operations for folders of DAGs.
func (s *Scheduler) DAGFolders() DAGFolders { return DAGFolders{s} }

// bundleKey returns the key of a bundle in the checkpoint store.
func (f DAGFolders) bundleKey(ctx context.Context, hash string) (string, error) {
	if err := bundle.CheckHash(hash); err != nil {
		return "", api.Wrap(api.InvalidRequest, err)
	}
	return bundle.Prefix + hash, nil
}

// HasBundle reports whether a bundle is stored, and will stay long enough for a DAG to be submitted with it.
func (f DAGFolders) HasBundle(ctx context.Context, hash string) (has bool, err error) {
	return f.isRetainedFor(ctx, hash, packs.KeptFor/2)
}

// isRetainedFor reports whether a bundle is in use, or too young to be collected within some time.
func (f DAGFolders) isRetainedFor(ctx context.Context, hash string, atLeast time.Duration) (kept bool, err error) {
	key, err := f.bundleKey(ctx, hash)
	if err != nil {
		return false, err
	}
	info, err := f.s.store.Stat(ctx, key)
	if errors.Is(err, objstore.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if clock.Wall().Now().Sub(info.ModTime) < packs.KeptFor-atLeast {
		return true, nil
	}
	f.s.book.Look(func(state *book.State) {
		for _, d := range state.DAGs {
			kept = kept || state.Definitions[d.Definition].Bundle == hash
		}
	})
	return kept, nil
}

// PutBundle verifies a bundle and stores it.
func (f DAGFolders) PutBundle(ctx context.Context, hash string, archive io.Reader) error {
	key, err := f.bundleKey(ctx, hash)
	if err != nil {
		return err
	}
	// The upload is spooled to a file, because it must be verified before it is stored under its hash.
	spool, err := os.CreateTemp(f.s.opts.Dir, "bundle-*")
	if err != nil {
		return api.Wrap(api.Internal, err)
	}
	defer spool.Close()
	if err := os.Remove(spool.Name()); err != nil { // unlinked at once, so that a crash leaves no file
		return api.Wrap(api.Internal, err)
	}
	size, err := io.Copy(spool, archive)
	if err == nil {
		err = bundle.Verify(io.NewSectionReader(spool, 0, size), hash)
	}
	if err != nil {
		return api.Wrap(api.InvalidRequest, err)
	}
	defer f.s.packs.BlockCleanup()() // garbage collection may be about to delete an old copy
	return f.s.store.Put(ctx, key, io.NewSectionReader(spool, 0, size), size)
}

// checkBundle refuses a DAG whose bundle the cluster does not have.
func (s *Scheduler) checkBundle(ctx context.Context, d *schedule.DAG) error {
	switch {
	case d.Retired:
		return fmt.Errorf("DAG %s cannot be submitted as retired: leave that field out", d.Name)
	case d.Bundle == "":
		return nil
	}
	kept, err := s.DAGFolders().isRetainedFor(ctx, d.Bundle, cleanup.Every)
	if err == nil && !kept {
		err = fmt.Errorf("the cluster does not have the bundle %.12s of DAG %s: upload it first, as weir dag submit does", d.Bundle, d.Name)
	}
	return err
}

// Retire replaces a DAG with a copy that has no schedule, and ends its backfill. Active runs continue.
func (f DAGFolders) Retire(ctx context.Context, name string) error {
	var submit *book.Submit
	f.s.book.Look(func(state *book.State) {
		d := state.DAGs[name]
		if d != nil {
			submit = &book.Submit{DAG: *state.Definitions[d.Definition], By: d.By}
		}
	})
	if submit == nil {
		return api.Errorf(api.NotFound, "there is no DAG %q: weir dag list shows all DAGs", name)
	}
	submit.DAG.Schedule, submit.DAG.Retired = submit.DAG.Schedule.Manual(), true
	if _, err := f.s.runner.Load().Do(book.Command{Backfill: &book.Fill{DAG: name}}); err != nil {
		return err
	}
	_, err := f.s.runner.Load().Do(book.Command{Submit: submit})
	return err
}
