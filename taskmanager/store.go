package taskmanager

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/actors"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream/spi"
)

// This file opens and restores the state store of a keyed subtask, and adapts it to the interface that subtasks use. It
// implements what Flink calls local recovery: a restore hard-links every checkpoint file that is already on this disk,
// and reads only the others from the checkpoint store. Local copies are searched in the folders of earlier attempts and
// processes, of a running predecessor, of a prefetch, and of regions before their restart.
//
// Invariant: the checkpoint alone decides which files a store has. Local copies only save downloads, and the restore
// checks each of them, so a missing or stale folder costs time but not correctness.

// blockCache returns the size of Pebble's block cache for a state budget.
func blockCache(budget int64) int64 { return max(budget/8, 1<<20) }

// storeDir returns the folder of a subtask's store.
func (a *attempt) storeDir(s dataflow.SubtaskID) string {
	name := fmt.Sprintf("%s-%d%s", url.PathEscape(string(s.Chain)), s.Index, a.regions.dirSuffix(s))
	return filepath.Join(a.m.localDir(a.deploy), name)
}

// storeDirs returns the store folders of a job on this node, including those of running attempts. Unless chain is
// empty, it leaves out those of other chains, so that a restore does not look for each file in every folder.
func (m *Manager) storeDirs(job dataflow.JobID, chain dataflow.OperatorID) (stores []string) {
	prefix := url.PathEscape(string(chain))
	add := func(dirs []string) {
		for _, dir := range dirs {
			if strings.HasPrefix(filepath.Base(dir), prefix) {
				stores = append(stores, dir)
			}
		}
	}
	m.mu.Lock()
	add(m.mu.formerDirs[job])
	for to, a := range m.mu.attempts {
		if to.Job == job {
			add(a.inheritedDirs)
			add(a.storeDirs(chain))
		}
	}
	m.mu.Unlock()
	add(m.formerProcessDirs(job))
	return stores
}

// formerProcessDirs returns the store folders of a job that earlier processes left in Options.Former, in that order.
func (m *Manager) formerProcessDirs(job dataflow.JobID) (stores []string) {
	for _, dir := range m.opts.Former {
		dir = filepath.Join(dir, string(job))
		attempts, _ := m.opts.FS.List(dir) // what cannot be listed cannot be linked
		for _, attempt := range attempts {
			names, _ := m.opts.FS.List(filepath.Join(dir, attempt))
			for _, name := range names {
				stores = append(stores, filepath.Join(dir, attempt, name))
			}
		}
	}
	return stores
}

// store adapts a state.Store to what a subtask needs.
type store struct {
	*state.Store
	a *attempt
}

var _ actors.Store = store{}

// openStore opens the store of a keyed subtask and restores it from the parts of a checkpoint.
func (a *attempt) openStore(ctx context.Context, s dataflow.SubtaskID, parts []dataflow.Part) (actors.Store, error) {
	// A standby attempt may already have a store at an earlier checkpoint. Once that is no longer being written, adding
	// the newest files to it is faster than a full restore.
	a.standby.catchingUp.Wait()
	files := checkpoint.Files(parts, &a.deploy.Plan, s)
	st, err := a.extendStore(ctx, s, files, false)
	if st == nil && err == nil {
		st, err = a.restoreStore(ctx, s, files, false)
	}
	if err != nil {
		return nil, err
	}
	a.states.addStore(st)
	a.standby.setFileLocations(st)
	return store{st, a}, nil
}

// restoreStore opens a new store from checkpoint files. isStandby means that no rows are waiting for it, so it may take
// the time to merge small files.
func (a *attempt) restoreStore(
	ctx context.Context, s dataflow.SubtaskID, files []dataflow.FileRef, isStandby bool,
) (*state.Store, error) {
	st, err := state.Open(state.Options{
		Dir: a.storeDir(s), Shared: a.m.shared,
		Groups: a.topology.Groups(s), Total: a.deploy.Plan.KeyGroups,
		Objects: objectReader{a.m.opts.Store, a.m.opts.Clock, &a.requests},
		Infos:   a.states.ofChain(s.Chain), FS: a.m.opts.FS, Clock: a.m.opts.Clock,
		Log: a.log.With("subtask", s.String()),
	})
	if err != nil {
		return nil, err
	}
	if isStandby {
		st.Ahead(true)
	}
	if len(files) == 0 {
		return st, nil
	}
	if err := st.Restore(ctx, state.FindLocal(a.m.opts.FS, files, a.linkableDirs(s.Chain)...)); err != nil {
		return nil, errors.Join(err, st.Close())
	}
	return st, nil
}

// linkableDirs returns the folders from which the attempt may link the files of a chain. Any goroutine may call it.
func (a *attempt) linkableDirs(chain dataflow.OperatorID) []string {
	own := a.storeDirs(chain) // excluded, because opening a store empties its folder
	dirs := slices.DeleteFunc(a.m.storeDirs(a.deploy.Job, chain), func(dir string) bool {
		return slices.Contains(own, dir)
	})
	if a.prefetch != nil {
		a.prefetch.fetching.Lock() // waits for the download to stop; the Deploy has cancelled it
		dirs = append(dirs, a.prefetch.dir)
		a.prefetch.fetching.Unlock()
	}
	return append(dirs, a.regions.retiredDirs(false)...)
}

// WriteEpoch implements actors.Store.
func (s store) WriteEpoch(ctx context.Context, epoch dataflow.Epoch, _ int, frozen []spi.Frozen) ([]dataflow.FileRef, error) {
	return s.Store.WriteEpoch(ctx, epoch, frozen)
}

// Completed implements actors.Store.
func (s store) Completed(e dataflow.Epoch) { s.SetComplete(e) }

// Close implements actors.Store.
func (s store) Close() error {
	s.a.states.removeStore(s.Store)
	return s.Store.Close()
}

// objectReader gives package state read access to the checkpoint store, and counts the requests. ReadAt retries
// transient errors.
type objectReader struct {
	store    objstore.Store
	clock    clock.Clock
	requests *objstore.Counter // may be nil
}

func (o objectReader) ReadAt(ctx context.Context, object string, p []byte, off int64) error {
	ctx = objstore.WithCounter(ctx, o.requests)
	return objstore.Backoff{Sleep: clock.Sleeper(o.clock)}.Do(ctx, func() error { return objstore.ReadAt(ctx, o.store, object, p, off) })
}

func (o objectReader) Fetch(ctx context.Context, object string, off, length int64, w io.Writer) error {
	r, err := o.store.GetRange(objstore.WithCounter(ctx, o.requests), object, off, length)
	if err != nil {
		return err
	}
	_, err = io.Copy(w, r)
	return errors.Join(err, r.Close())
}
