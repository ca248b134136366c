package taskmanager

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/state"
)

// This file handles Prepare, which the job manager sends before it deploys an attempt that replaces a running one. The
// node loads the job's code, probes its connectors and prefetches the state files that it lacks, so that little is left
// to do once rows are waiting. It answers with Prepared, which may refuse the attempt.
//
// Invariants:
//   - Preparing opens no subtask and does not disturb the running attempt.
//   - The prefetch is only an optimization. What it misses is downloaded after the Deploy.
//   - A job has at most one pending prefetch. The next Deploy takes it over, or it is deleted when no Prepare has
//     renewed it for control.PreparedFor.

// prefetchTimeout is the longest that the answer to a Prepare waits for downloads.
const prefetchTimeout = time.Minute

// prepare handles one Prepare. The Loader caches the code, so the Deploy finds it loaded.
func (m *Manager) prepare(p control.Prepare, pre *prefetch) {
	job, err := m.opts.Loader.Load(p.Pack, p.Params)
	if err != nil {
		err = &loadError{err}
	} else if err = m.probeConnectors(job, p); err == nil {
		err = pre.fetch(p.Deploy)
	}
	// Ahead and Moves announce that this version supports standby attempts and handing over in-memory state.
	answer := control.Prepared{To: p.To, Ahead: true, Moves: true}
	if err != nil {
		answer.Refused, answer.Unfit = err.Error(), isNodeFault(err)
	}
	m.opts.Up.Send(answer)
}

// A prefetch holds state files that were downloaded for the next attempt of a job, which links them from its folder.
type prefetch struct {
	m      *Manager
	dir    string // laid out like the folder of a store
	ctx    context.Context
	cancel context.CancelFunc
	expiry clock.Timer

	fetching sync.Mutex // held while files are downloaded or deleted
}

// ensurePrefetch returns the prefetch of a job, creating it if needed, and restarts its expiry. m.mu is held.
func (m *Manager) ensurePrefetch(job dataflow.JobID) *prefetch {
	old := m.mu.prefetches[job]
	if old != nil {
		old.expiry.Reset(control.PreparedFor)
		return old
	}
	m.mu.prefetchCount++
	dir := filepath.Join(m.opts.Dir, string(job), fmt.Sprintf("ahead.%d", m.mu.prefetchCount), "all")
	pre := &prefetch{m: m, dir: dir}
	pre.ctx, pre.cancel = context.WithCancel(context.Background())
	pre.expiry = m.opts.Clock.AfterFunc(control.PreparedFor, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.mu.prefetches[job] == pre {
			m.takePrefetch(job)
			m.wg.Go(pre.drop)
		}
	})
	m.mu.prefetches[job] = pre
	return pre
}

// takePrefetch cancels the downloads of a job's prefetch and returns it, or nil if there is none. The caller must drop
// it. m.mu is held.
func (m *Manager) takePrefetch(job dataflow.JobID) *prefetch {
	pre := m.mu.prefetches[job]
	if pre != nil {
		delete(m.mu.prefetches, job)
		pre.expiry.Stop()
		pre.cancel()
	}
	return pre
}

// fetch downloads the files that the subtasks of d need and that are not on this disk. Only a full disk is an error,
// because the attempt would fail of it too.
func (pre *prefetch) fetch(d control.Deploy) error {
	var files []dataflow.FileRef
	pre.fetching.Lock()
	defer pre.fetching.Unlock()
	for _, s := range d.Subtasks {
		own := checkpoint.Files(d.Parts, &d.Plan, s)
		if len(own) > 0 {
			dirs := append(pre.m.storeDirs(d.Job, s.Chain), pre.dir)
			files = append(files, state.FindLocal(pre.m.opts.FS, own, dirs...)...)
		}
	}
	files = slices.DeleteFunc(files, func(f dataflow.FileRef) bool { return f.Local != "" })
	if len(files) == 0 || pre.ctx.Err() != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(pre.ctx, prefetchTimeout)
	defer cancel()
	o := &pre.m.opts
	err := state.Fetch(ctx, state.Options{
		Dir: pre.dir, Shared: pre.m.shared, Objects: objectReader{o.Store, o.Clock, nil}, FS: o.FS, Clock: o.Clock,
	}, files)
	if errors.Is(err, syscall.ENOSPC) {
		pre.remove()
		return err
	}
	if err != nil { // a file may have been deleted with its checkpoint
		pre.m.opts.Log.Info("not all state was fetched ahead", "job", d.Job, "err", err)
	}
	return nil
}

// drop waits for a running download and deletes the files.
func (pre *prefetch) drop() {
	pre.fetching.Lock()
	defer pre.fetching.Unlock()
	pre.remove()
}

func (pre *prefetch) remove() {
	if err := pre.m.opts.FS.RemoveAll(filepath.Dir(pre.dir)); err != nil {
		pre.m.opts.Log.Warn("state that was fetched ahead was not removed", "err", err)
	}
}
