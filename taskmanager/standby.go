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

// A standbyStores has the stores of an attempt that begins beside the one that runs. They follow the
// checkpoints before its last one, so that only the newest files are linked while rows wait.
// Any goroutine, but for what poise sets.
type standbyStores struct {
	eager      []dataflow.SubtaskID // may run before the attempt is confirmed
	ctx        context.Context      // ends before the stores are closed
	cancel     context.CancelFunc
	catchingUp sync.WaitGroup // while stores follow

	mu             sync.Mutex
	stores         map[dataflow.SubtaskID]*state.Store // that no subtask has taken
	confirmedFiles []dataflow.FileRef                  // of the complete checkpoint; nil until it is confirmed
}

// startStandby begins to open the stores of the subtasks that may run before the attempt is confirmed.
func (a *attempt) startStandby(sources map[string]spi.SourceDriver) {
	d, sb := a.deploy, &a.standby
	sb.stores = map[dataflow.SubtaskID]*state.Store{}
	sb.ctx, sb.cancel = context.WithCancel(a.ctx)
	for _, s := range d.Subtasks {
		head := d.Plan.Graph.Operator(s.Chain)
		if head.Kind == dataflow.KindSource {
			if r, ok := sources[head.Connector.Kind].(spi.Rereadable); !ok || !r.Rereadable(*head.Connector) {
				a.addNote(head.Name, "two attempts cannot read it at a time, so its rows waited until the last checkpoint was committed")
				continue
			}
		}
		sb.eager = append(sb.eager, s)
	}
	a.catchUp(d.Parts)
}

// catchUp brings the stores on to a checkpoint, in the background.
func (a *attempt) catchUp(parts []dataflow.Part) {
	sb := &a.standby
	sb.catchingUp.Go(func() {
		var all errgroup.Group
		for _, s := range sb.eager {
			all.Go(func() error {
				if err := a.advanceStore(s, checkpoint.Files(parts, &a.deploy.Plan, s)); err != nil {
					return fmt.Errorf("state of %s: %w", s, err)
				}
				return nil
			})
		}
		if err := all.Wait(); err != nil {
			a.inbox.Put(classifyFailure(dataflow.SubtaskID{}, err, false))
			return
		}
		calm := a.m.opts.Calm
		if calm != nil {
			calm(sb.ctx)
		}
		sb.preloadIndexes()
		a.inbox.Put(decide.Poised{Eager: slices.Clone(sb.eager)})
	})
}

// advanceStore lets the store of a subtask have files, and opens it anew where they do not only add to it.
func (a *attempt) advanceStore(s dataflow.SubtaskID, files []dataflow.FileRef) error {
	sb := &a.standby
	st, err := a.extendStore(sb.ctx, s, files, true)
	if st == nil && err == nil && len(files) > 0 {
		if st, err = a.restoreStore(sb.ctx, s, files, true); err == nil {
			st.Warm(sb.ctx)
		}
	}
	if st != nil {
		sb.mu.Lock()
		defer sb.mu.Unlock()
		sb.stores[s] = st
	}
	return err
}

// extendStore takes the store that was opened for a subtask and adds files to it. It returns nil if there is
// none, or that is not enough.
func (a *attempt) extendStore(ctx context.Context, s dataflow.SubtaskID, files []dataflow.FileRef, isStandby bool) (*state.Store, error) {
	st := a.standby.take(s)
	if st == nil {
		return nil, nil
	}
	st.Ahead(isStandby)
	ok, err := st.Extend(ctx, files, a.linkableDirs(s.Chain)...)
	if !ok || err != nil {
		return nil, errors.Join(err, st.Close())
	}
	return st, nil
}

// preloadIndexes is the last that is done before rows may come. sb.busy is held, so no store is taken or closed.
func (sb *standbyStores) preloadIndexes() {
	var all sync.WaitGroup
	sb.mu.Lock()
	for _, st := range sb.stores {
		all.Go(func() { st.Touch(sb.ctx) })
	}
	sb.mu.Unlock()
	all.Wait()
}

// take returns the store that was opened for a subtask, nil if there is none.
func (sb *standbyStores) take(s dataflow.SubtaskID) *state.Store {
	sb.mu.Lock()
	defer sb.mu.Unlock()
	st := sb.stores[s]
	delete(sb.stores, s)
	return st
}

// setFileLocations tells a store where its files lie, if that is known by now.
func (sb *standbyStores) setFileLocations(st *state.Store) {
	sb.mu.Lock()
	defer sb.mu.Unlock()
	st.Placed(sb.confirmedFiles)
}

// close closes the stores that nobody took.
func (sb *standbyStores) close() (err error) {
	if sb.cancel != nil {
		sb.cancel()
	}
	sb.catchingUp.Wait()
	sb.mu.Lock()
	defer sb.mu.Unlock()
	for _, st := range sb.stores {
		err = errors.Join(err, st.Close())
	}
	sb.stores = nil
	return err
}

// withLocalFiles returns a Cut with the copies that this disk has of files which are not uploaded yet.
func (a *attempt) withLocalFiles(m control.Cut) control.Cut {
	m.Part = m.Part.Clone()
	dirs := a.linkableDirs(m.Part.Subtask.Chain)
	for i := range m.Part.Files {
		f := m.Part.Files[i : i+1]
		if f[0].Object == "" {
			copy(f, state.FindLocal(a.m.opts.FS, f, dirs...))
		}
	}
	return m
}

// openAwaitingState opens a keyed subtask with what the one before it has left here.
func (a *attempt) openAwaitingState(e decide.Await) {
	var handedOver *actors.Legacy
	old := a.predecessor
	if e.Of != nil && old != nil && old.live.Of(*e.Of) != nil {
		handedOver = old.live.Of(*e.Of).Legacy(*e.Of, e.Epoch)
	}
	if handedOver != nil {
		a.log.Info("a subtask goes on with the memory of the one before", "subtask", e.Subtask.String(), "of", e.Of.String(), "epoch", e.Epoch)
	}
	a.live.Of(e.Subtask).Await(e.Subtask, actors.Restored{Epoch: e.Epoch, Parts: e.Parts}, e.Speed, handedOver)
}

// removePredecessorDir removes the folder of the attempt that it had a head start on, when that has closed its
// stores. Its own have what they need of it.
func (a *attempt) removePredecessorDir() {
	old := a.predecessor
	a.predecessor = nil
	if old == nil {
		return
	}
	dir := a.m.localDir(old.deploy)
	a.m.wg.Go(func() {
		<-old.closed
		a.removeDir(dir)
	})
}

// cancelStandbys cancels the attempts that have a head start on this one, and waits until their stores are closed.
// Those are in the job's folder, and Pebble reports a file that is removed under it as corrupt.
func (a *attempt) cancelStandbys() {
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

// promoteStandby lets an attempt with a head start open the rest. Those before it are over.
func (a *attempt) promoteStandby(d control.Deploy) {
	a.inheritResources()
	a.standby.mu.Lock()
	for _, p := range d.Parts {
		a.standby.confirmedFiles = append(a.standby.confirmedFiles, p.Files...)
	}
	a.standby.mu.Unlock()
	for _, st := range a.states.openStores() {
		a.standby.setFileLocations(st)
	}
	for _, live := range a.live.All() {
		live.Confirm(actors.Restored{Epoch: d.Restored, Parts: d.Parts})
	}
}

// forwardConfirmation passes the Deploy that does on to an attempt, when those before it are over. m.mu is held.
func (m *Manager) forwardConfirmation(d control.Deploy, former []control.To) {
	a, before := m.mu.attempts[d.To], m.cancelAttempts(former)
	m.wg.Go(func() {
		for _, b := range before {
			<-b.ended
		}
		a.inbox.Put(decide.Message{Message: d})
	})
}
