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

// fetchAhead is how long Prepared waits for state at most. What has not come by then is
// fetched after the Deploy.
const fetchAhead = time.Minute

// prepare loads the code of an attempt that may begin here soon, brings its state here, and says
// whether it could begin. A Loader keeps what it has opened.
func (m *Manager) prepare(p control.Prepare, a *ahead) {
	job, err := m.opts.Loader.Load(p.Pack, p.Params)
	if err != nil {
		err = &loadError{err}
	} else if err = m.probe(job, p); err == nil {
		err = a.fetch(p.Deploy)
	}
	answer := control.Prepared{To: p.To, Ahead: true, Moves: true}
	if err != nil {
		answer.Refused, answer.Unfit = err.Error(), unfit(err)
	}
	m.opts.Up.Send(answer)
}

// An ahead has files for the next attempt of a job that no store on this node has. They lie in
// a folder of their own, from which that attempt links them.
type ahead struct {
	m      *Manager
	store  string // named like the folder of one
	ctx    context.Context
	cancel context.CancelFunc
	forget clock.Timer

	fetching sync.Mutex // held while files come or go
}

// soon returns the ahead of a job, which is kept for PreparedFor from now. m.mu is held.
func (m *Manager) soon(job dataflow.JobID) *ahead {
	if a := m.mu.soon[job]; a != nil {
		a.forget.Reset(control.PreparedFor)
		return a
	}
	m.mu.aheads++
	a := &ahead{m: m, store: filepath.Join(m.opts.Dir, string(job), fmt.Sprintf("ahead.%d", m.mu.aheads), "all")}
	a.ctx, a.cancel = context.WithCancel(context.Background())
	a.forget = m.opts.Clock.AfterFunc(control.PreparedFor, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.mu.soon[job] == a {
			m.take(job)
			m.wg.Go(a.drop)
		}
	})
	m.mu.soon[job] = a
	return a
}

// take returns the ahead of a job for good, nil if there is none. It fetches no more. m.mu is held.
func (m *Manager) take(job dataflow.JobID) *ahead {
	a := m.mu.soon[job]
	if a != nil {
		delete(m.mu.soon, job)
		a.forget.Stop()
		a.cancel()
	}
	return a
}

// fetch brings what the subtasks of d need and nobody here has. Only a full disk is an error: it
// would be full for the attempt, too.
func (a *ahead) fetch(d control.Deploy) error {
	var files []dataflow.FileRef
	a.fetching.Lock()
	defer a.fetching.Unlock()
	for _, s := range d.Subtasks {
		own := checkpoint.Files(d.Parts, &d.Plan, s)
		if len(own) > 0 {
			files = append(files, state.FindLocal(a.m.opts.FS, own, append(a.m.stores(d.Job, s.Chain), a.store)...)...)
		}
	}
	files = slices.DeleteFunc(files, func(f dataflow.FileRef) bool { return f.Local != "" })
	if len(files) == 0 || a.ctx.Err() != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(a.ctx, fetchAhead)
	defer cancel()
	err := state.Fetch(ctx, state.Options{Dir: a.store, Shared: a.m.shared, Objects: objects{a.m.opts.Store, a.m.opts.Clock, nil}, FS: a.m.opts.FS, Clock: a.m.opts.Clock}, files)
	if errors.Is(err, syscall.ENOSPC) {
		a.remove()
		return err
	}
	if err != nil { // a file may be gone with its checkpoint
		a.m.opts.Log.Info("not all state was fetched ahead", "job", d.Job, "err", err)
	}
	return nil
}

// drop removes the files when none comes any more.
func (a *ahead) drop() {
	a.fetching.Lock()
	defer a.fetching.Unlock()
	a.remove()
}

func (a *ahead) remove() {
	if err := a.m.opts.FS.RemoveAll(filepath.Dir(a.store)); err != nil {
		a.m.opts.Log.Warn("state that was fetched ahead was not removed", "err", err)
	}
}
