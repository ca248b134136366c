package taskmanager

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/actors"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream/spi"
	decide "github.com/weirstream/weir/taskmanager/attempt"
)

// A headStart has the stores of an attempt that begins beside the one that runs. They follow the
// checkpoints before its last one, so that only the newest files are linked while rows wait.
// Any goroutine, but for what poise sets.
type headStart struct {
	eager  []dataflow.SubtaskID // may run before the attempt is confirmed
	ctx    context.Context      // ends before the stores are closed
	cancel context.CancelFunc
	busy   sync.WaitGroup // while stores follow

	mu     sync.Mutex
	stores map[dataflow.SubtaskID]*state.Store // that no subtask has taken
	all    []dataflow.FileRef                  // of the complete checkpoint; nil until it is confirmed
}

// poise begins to open the stores of the subtasks that may run before the attempt is confirmed.
func (a *attempt) poise(sources map[string]spi.SourceDriver) {
	d, h := a.deploy, &a.early
	h.stores = map[dataflow.SubtaskID]*state.Store{}
	h.ctx, h.cancel = context.WithCancel(a.ctx)
	for _, s := range d.Subtasks {
		head := d.Plan.Graph.Operator(s.Chain)
		if head.Kind == dataflow.KindSource {
			if r, ok := sources[head.Connector.Kind].(spi.Rereadable); !ok || !r.Rereadable(*head.Connector) {
				a.note(head.Name, "two attempts cannot read it at a time, so its rows waited until the last checkpoint was committed")
				continue
			}
		}
		h.eager = append(h.eager, s)
	}
	a.follow(d.Parts)
}

// follow brings the stores on to a checkpoint, in the background.
func (a *attempt) follow(parts []dataflow.Part) {
	h := &a.early
	h.busy.Go(func() {
		var all errgroup.Group
		for _, s := range h.eager {
			all.Go(func() error {
				if err := a.bringOn(s, checkpoint.Files(parts, &a.deploy.Plan, s)); err != nil {
					return fmt.Errorf("state of %s: %w", s, err)
				}
				return nil
			})
		}
		if err := all.Wait(); err != nil {
			a.inbox.Put(failure(dataflow.SubtaskID{}, err, false))
			return
		}
		calm := a.m.opts.Calm
		if calm != nil {
			calm(h.ctx)
		}
		h.touch()
		a.inbox.Put(decide.Poised{Eager: slices.Clone(h.eager)})
	})
}

// bringOn lets the store of a subtask have files, and opens it anew where they do not only add to it.
func (a *attempt) bringOn(s dataflow.SubtaskID, files []dataflow.FileRef) error {
	h := &a.early
	st, err := a.extend(h.ctx, s, files, true)
	if st == nil && err == nil && len(files) > 0 {
		if st, err = a.restore(h.ctx, s, files, true); err == nil {
			st.Warm(h.ctx)
		}
	}
	if st != nil {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.stores[s] = st
	}
	return err
}

// extend takes the store that was opened for a subtask and adds files to it. It returns nil if there is
// none, or that is not enough.
func (a *attempt) extend(ctx context.Context, s dataflow.SubtaskID, files []dataflow.FileRef, ahead bool) (*state.Store, error) {
	st := a.early.take(s)
	if st == nil {
		return nil, nil
	}
	st.Ahead(ahead)
	ok, err := st.Extend(ctx, files, a.folders(s.Chain)...)
	if !ok || err != nil {
		return nil, errors.Join(err, st.Close())
	}
	return st, nil
}

// touch is the last that is done before rows may come. h.busy is held, so no store is taken or closed.
func (h *headStart) touch() {
	var all sync.WaitGroup
	h.mu.Lock()
	for _, st := range h.stores {
		all.Go(func() { st.Touch(h.ctx) })
	}
	h.mu.Unlock()
	all.Wait()
}

// take returns the store that was opened for a subtask, nil if there is none.
func (h *headStart) take(s dataflow.SubtaskID) *state.Store {
	h.mu.Lock()
	defer h.mu.Unlock()
	st := h.stores[s]
	delete(h.stores, s)
	return st
}

// place tells a store where its files lie, if that is known by now.
func (h *headStart) place(st *state.Store) {
	h.mu.Lock()
	defer h.mu.Unlock()
	st.Placed(h.all)
}

// close closes the stores that nobody took.
func (h *headStart) close() (err error) {
	if h.cancel != nil {
		h.cancel()
	}
	h.busy.Wait()
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, st := range h.stores {
		err = errors.Join(err, st.Close())
	}
	h.stores = nil
	return err
}

// found returns a Cut with the copies that this disk has of files which are not uploaded yet.
func (a *attempt) found(m control.Cut) control.Cut {
	m.Part = m.Part.Clone()
	dirs := a.folders(m.Part.Subtask.Chain)
	for i := range m.Part.Files {
		f := m.Part.Files[i : i+1]
		if f[0].Object == "" {
			copy(f, state.FindLocal(a.m.opts.FS, f, dirs...))
		}
	}
	return m
}

// await opens a keyed subtask with what the one before it has left here.
func (a *attempt) await(e decide.Await) {
	var legacy *actors.Legacy
	old := a.before
	if e.Of != nil && old != nil && old.live.Of(*e.Of) != nil {
		legacy = old.live.Of(*e.Of).Legacy(*e.Of, e.Epoch)
	}
	if legacy != nil {
		a.log.Info("a subtask goes on with the memory of the one before", "subtask", e.Subtask.String(), "of", e.Of.String(), "epoch", e.Epoch)
	}
	a.live.Of(e.Subtask).Await(e.Subtask, actors.Restored{Epoch: e.Epoch, Parts: e.Parts}, e.Speed, legacy)
}

// dropFormer removes the folder of the attempt that it had a head start on, when that has closed its
// stores. Its own have what they need of it.
func (a *attempt) dropFormer() {
	old := a.before
	a.before = nil
	if old == nil {
		return
	}
	dir := a.m.localDir(old.deploy)
	a.m.wg.Go(func() {
		<-old.closed
		a.remove(dir)
	})
}

// endHeadStarts cancels the attempts that have a head start on this one, and waits until their stores are closed.
// Those are in the job's folder, and Pebble reports a file that is removed under it as corrupt.
func (a *attempt) endHeadStarts() {
	a.m.mu.Lock()
	all := slices.Collect(maps.Keys(a.m.mu.unclosed))
	a.m.mu.Unlock()
	for _, b := range all {
		d := &b.deploy
		if d.Job == a.deploy.Job && d.Beside != nil && d.Beside.Attempt == a.deploy.Attempt {
			b.inbox.Put(decide.Message{Message: control.Cancel{To: d.To}})
			<-b.closed
		}
	}
}

// confirm lets an attempt with a head start open the rest. Those before it are over.
func (a *attempt) confirm(d control.Deploy) {
	a.inherit()
	a.early.mu.Lock()
	for _, p := range d.Parts {
		a.early.all = append(a.early.all, p.Files...)
	}
	a.early.mu.Unlock()
	for _, st := range a.states.all() {
		a.early.place(st)
	}
	for _, live := range a.live.All() {
		live.Confirm(actors.Restored{Epoch: d.Restored, Parts: d.Parts})
	}
}

// confirm passes the Deploy that does on to an attempt, when those before it are over. m.mu is held.
func (m *Manager) confirm(d control.Deploy, former []control.To) {
	a, before := m.mu.attempts[d.To], m.end(former)
	m.wg.Go(func() {
		for _, b := range before {
			<-b.over
		}
		a.inbox.Put(decide.Message{Message: d})
	})
}
