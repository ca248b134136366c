package packs

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/background"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/taskmanager/pack"
)

// This file is the leader's side of packs, the files with the code of jobs. It uploads them to the checkpoint store,
// from which other nodes fetch them, like Flink's BLOB server.
//
// The garbage collector deletes stored files that nothing refers to. Two rules protect a pack between its upload and
// the Raft log entry that refers to it:
//   - In this process, the uploader holds BlockCleanup, and the collector runs only inside TryCleanup.
//   - Another cluster on the same store cannot see that lock. So no file is deleted before it is KeptFor old, and an
//     upload rewrites a copy that has reached half of that age.

const (
	// Folder is where the checkpoint store has the packs of a cluster.
	Folder = "cluster/packs/"
	// KeptFor is the minimum time for which a shared file stays after it was written, even if nothing refers to it.
	KeptFor = 24 * time.Hour
)

// A Library is the Loader of a leader, together with the packs in the checkpoint store.
type Library struct {
	*Loader
	Store       objstore.Store
	Distributed bool // task managers of other processes may join

	// uses is read-locked from the upload of a shared file until the log refers to it, and locked by a cleanup.
	uses sync.RWMutex

	ownEngine background.Values[string, bool] // by the checksum of a pack: whether it runs this program's engine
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

// Delete removes a pack that no job will run again from the checkpoint store and from this node.
func (l *Library) Delete(ctx context.Context, sum string) error {
	err := os.Remove(l.localPath(sum + pack.Suffix))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return l.Store.Delete(ctx, Folder+sum+pack.Suffix)
}

// Publish is Share for a pack that a job is about to run. It first saves a copy of the weir executable if the pack
// needs it. kept is a path that Keep has returned.
func (l *Library) Publish(ctx context.Context, kept string) error {
	return errors.Join(l.Code.KeepHost(kept), l.Share(ctx, kept))
}

// Share uploads a pack, and the weir executables that plugins were built for, to the checkpoint store. A cluster of one
// process uploads only flows and SQL jobs, for disaster recovery: they are small, and the state of an SQL job cannot be
// restored without its plan.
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

// PutByChecksum stores an object whose key is the checksum of its content, unless a recent copy exists.
func PutByChecksum(ctx context.Context, store objstore.Store, key string, body io.Reader, size int64) error {
	// Check first, because a server that refuses a second copy may reset the connection while the body is still being
	// sent, and then its answer is lost.
	if info, err := store.Stat(ctx, key); err == nil {
		if clock.Wall().Now().Sub(info.ModTime) < KeptFor/2 {
			return nil
		}
		// Rewriting resets the age. Otherwise another cluster could delete the copy before anything refers to it.
		return store.Put(ctx, key, body, size)
	}
	err := store.PutIfAbsent(ctx, key, body, size)
	if errors.Is(err, objstore.ErrAmbiguous) { // the outcome is unknown, but any object with this key is the right one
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

// WeirsFolder is where the store has weir executables, by checksum. A Go plugin loads only into the executable that it
// was built for, so a newer task manager runs an older plugin with one of these.
const WeirsFolder = "cluster/weir/"

// ShareWeirs uploads the weir executables that are kept in a local folder to WeirsFolder.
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

// executableFetcher returns the function by which a pack.Loader downloads a weir executable. That function returns nil
// without an error if the store has none with the checksum.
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
