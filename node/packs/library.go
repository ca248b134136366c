package packs

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/taskmanager/pack"
)

// This file is the leader's side of the shared packs: it uploads them to the checkpoint store, and keeps the cleanup
// from deleting one between its upload and the log entry that names it.

const (
	// Folder is where the checkpoint store has the packs of a cluster.
	Folder = "cluster/packs/"
	// KeptFor is the least time for which a shared file stays after it was written, even if nothing names it.
	KeptFor = 24 * time.Hour
)

// A Library is the Loader of a leader, together with the packs in the checkpoint store.
type Library struct {
	*Loader
	Store       objstore.Store
	Distributed bool // task managers of other processes may join

	// uses is read-locked from the upload of a shared file until the log names it, and locked by a cleanup.
	uses sync.RWMutex
}

// BlockCleanup keeps all shared files from being deleted until release is called. Several goroutines may do so at once.
func (l *Library) BlockCleanup() (release func()) {
	l.uses.RLock()
	return l.uses.RUnlock
}

// TryCleanup calls cleanup while nobody can add a use of a shared file. It does nothing if the cleanup is blocked.
func (l *Library) TryCleanup(cleanup func() error) error {
	if !l.uses.TryLock() {
		return nil
	}
	defer l.uses.Unlock()
	return cleanup()
}

// Fetch returns the path of a verified local copy of the pack that a file name, a path or a key stands for.
func (l *Library) Fetch(ctx context.Context, name string) (string, error) {
	return l.fetch(ctx, l.Store, name)
}

// Publish is Share for a pack that a job is about to run. It first keeps the executable of weir that the pack needs.
func (l *Library) Publish(ctx context.Context, kept string) error {
	return errors.Join(l.Code.KeepHost(kept), l.Share(ctx, kept))
}

// Share puts a kept pack, and the weir that it was built for, where every task manager finds them. A single process
// shares only flows and SQL jobs, for a recovery: they are small, and the state of an SQL job needs its plan.
func (l *Library) Share(ctx context.Context, kept string) error {
	if l.Linked[kept] != nil {
		return nil
	}
	if !l.Distributed {
		if m, err := pack.Peek(kept); err != nil || !m.IsText() {
			return err
		}
	}
	f, err := os.Open(kept)
	if err != nil {
		return err
	}
	defer f.Close()
	err = PutByChecksum(ctx, l.Store, Folder+filepath.Base(kept), f, -1)
	if !l.Distributed {
		return err
	}
	return errors.Join(err, ShareWeirs(ctx, l.Store, l.Code.Dir))
}

// PutByChecksum stores an object whose key is the checksum of its content, unless it is there.
// It looks first, because a server that refuses a second copy may reset the connection while
// the body is still being sent, and then its answer is lost.
//
// An old copy is written again. Otherwise another cluster on this store could delete it before anything names it.
func PutByChecksum(ctx context.Context, store objstore.Store, key string, body io.Reader, size int64) error {
	if info, err := store.Stat(ctx, key); err == nil {
		if clock.Wall().Now().Sub(info.ModTime) < KeptFor/2 {
			return nil
		}
		return store.Put(ctx, key, body, size)
	}
	err := store.PutIfAbsent(ctx, key, body, size)
	if errors.Is(err, objstore.ErrAmbiguous) {
		_, again := store.Stat(ctx, key)
		if again == nil {
			return nil
		}
	}
	if errors.Is(err, objstore.ErrExists) {
		return nil
	}
	return err
}

// WeirsFolder is where the store has executables of weir, by checksum: each runs the plugins
// that were built for it, also on task managers that are newer.
const WeirsFolder = "cluster/weir/"

// ShareWeirs puts the executables that are kept in a folder where every node finds them.
func ShareWeirs(ctx context.Context, store objstore.Store, dir string) error {
	kept, err := pack.KeptWeirs(dir)
	for sum, exe := range kept {
		f, oerr := os.Open(exe)
		if oerr != nil {
			return errors.Join(err, oerr)
		}
		err = errors.Join(err, PutByChecksum(ctx, store, WeirsFolder+sum, f, -1), f.Close())
	}
	return err
}

// executableFetcher returns what brings an executable of weir from the store, for pack.Loader.
func executableFetcher(store objstore.Store) func(sum string) (io.ReadCloser, error) {
	return func(sum string) (io.ReadCloser, error) {
		r, _, err := store.Get(context.Background(), WeirsFolder+sum)
		if errors.Is(err, objstore.ErrNotFound) {
			return nil, nil
		}
		return r, err
	}
}

// PathOf returns the path of a job's pack on this machine, or "" if the job is linked into this program.
func (l *Library) PathOf(ctx context.Context, j *fsm.Job) (string, error) {
	if j.PackHash == "" {
		return "", nil
	}
	return l.Fetch(ctx, j.Pack) // another job manager may have taken the submission
}
