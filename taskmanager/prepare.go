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

// prefetchTimeout is how long Prepared waits for state at most. What has not come by then is
// fetched after the Deploy.
const prefetchTimeout = time.Minute

// prepare loads the code of an attempt that may begin here soon, brings its state here, and says
// whether it could begin. A Loader keeps what it has opened.
func (m *Manager) prepare(p control.Prepare, pre *prefetch) {
	job, err := m.opts.Loader.Load(p.Pack, p.Params)
	if err != nil {
		err = &loadError{err}
	} else if err = m.probeConnectors(job, p); err == nil {
		err = pre.fetch(p.Deploy)
	}
	answer := control.Prepared{To: p.To, Ahead: true, Moves: true}
	if err != nil {
		answer.Refused, answer.Unfit = err.Error(), isNodeFault(err)
	}
	m.opts.Up.Send(answer)
}

// An prefetch has files for the next attempt of a job that no store on this node has. They lie in
// a folder of their own, from which that attempt links them.
type prefetch struct {
	m      *Manager
	dir    string // named like the folder of one
	ctx    context.Context
	cancel context.CancelFunc
	expiry clock.Timer

	fetching sync.Mutex // held while files come or go
}

// ensurePrefetch returns the ahead of a job, which is kept for PreparedFor from now. m.mu is held.
func (m *Manager) ensurePrefetch(job dataflow.JobID) *prefetch {
	old := m.mu.prefetches[job]
	if old != nil {
		old.expiry.Reset(control.PreparedFor)
		return old
	}
	m.mu.prefetchCount++
	pre := &prefetch{m: m, dir: filepath.Join(m.opts.Dir, string(job), fmt.Sprintf("ahead.%d", m.mu.prefetchCount), "all")}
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

// takePrefetch returns the ahead of a job for good, nil if there is none. It fetches no more. m.mu is held.
func (m *Manager) takePrefetch(job dataflow.JobID) *prefetch {
	pre := m.mu.prefetches[job]
	if pre != nil {
		delete(m.mu.prefetches, job)
		pre.expiry.Stop()
		pre.cancel()
	}
	return pre
}

// fetch brings what the subtasks of d need and nobody here has. Only a full disk is an error: it
// would be full for the attempt, too.
func (pre *prefetch) fetch(d control.Deploy) error {
	var files []dataflow.FileRef
	pre.fetching.Lock()
	defer pre.fetching.Unlock()
	for _, s := range d.Subtasks {
		own := checkpoint.Files(d.Parts, &d.Plan, s)
		if len(own) > 0 {
			files = append(files, state.FindLocal(pre.m.opts.FS, own, append(pre.m.storeDirs(d.Job, s.Chain), pre.dir)...)...)
		}
	}
	files = slices.DeleteFunc(files, func(f dataflow.FileRef) bool { return f.Local != "" })
	if len(files) == 0 || pre.ctx.Err() != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(pre.ctx, prefetchTimeout)
	defer cancel()
	err := state.Fetch(ctx, state.Options{Dir: pre.dir, Shared: pre.m.shared, Objects: objectReader{pre.m.opts.Store, pre.m.opts.Clock, nil}, FS: pre.m.opts.FS, Clock: pre.m.opts.Clock}, files)
	if errors.Is(err, syscall.ENOSPC) {
		pre.remove()
		return err
	}
	if err != nil { // a file may be gone with its checkpoint
		pre.m.opts.Log.Info("not all state was fetched ahead", "job", d.Job, "err", err)
	}
	return nil
}

// drop removes the files when none comes any more.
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
