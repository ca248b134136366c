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

// This file carries out the task manager's side of a handover, which moves a running job to a new attempt for a
// rescale, an upgrade or a drain. The new attempt is first deployed as a standby beside its running predecessor, like a
// standby task of Kafka Streams. attempt/standby.go makes the decisions. The steps are:
//
//	startStandby     restore stores from a recent checkpoint, and report readiness
//	catchUp          extend them to each later checkpoint
//	openStore        at the predecessor's final barrier, add the last files; rows flow up to the sinks
//	promoteStandby   when the final checkpoint is committed and the predecessor has ended, open the sinks
//
// Most of the restore thus happens while the old attempt still processes rows.
//
// Invariants:
//   - Until it is promoted, a standby attempt opens no sink and can be discarded without a visible effect.
//   - A source runs early only if two attempts can read its input at the same time.
//   - Each standby store is either taken by exactly one subtask or closed by standbyStores.close.

// standbyStores holds the stores that a standby attempt has opened before its subtasks. It is safe for concurrent use,
// except for the fields that startStandby sets.
type standbyStores struct {
	eager      []dataflow.SubtaskID // the subtasks that may run before the promotion
	ctx        context.Context      // ends before the stores are closed
	cancel     context.CancelFunc
	catchingUp sync.WaitGroup // not zero while stores are being advanced

	mu             sync.Mutex
	stores         map[dataflow.SubtaskID]*state.Store // not yet taken by their subtasks
	confirmedFiles []dataflow.FileRef                  // of the completed final checkpoint; nil until the promotion
}

// startStandby chooses the subtasks that may run before the promotion, and starts to open their stores.
func (a *attempt) startStandby(sources map[string]spi.SourceDriver) {
	d, sb := a.deploy, &a.standby
	sb.stores = map[dataflow.SubtaskID]*state.Store{}
	sb.ctx, sb.cancel = context.WithCancel(a.ctx)
	for _, s := range d.Subtasks {
		head := d.Plan.Graph.Operator(s.Chain)
		if head.Kind == dataflow.KindSource {
			if r, ok := sources[head.Connector.Kind].(spi.Rereadable); !ok || !r.Rereadable(*head.Connector) {
				a.addNote(head.Name,
					"two attempts cannot read it at a time, so its rows waited until the last checkpoint was committed")
				continue
			}
		}
		sb.eager = append(sb.eager, s)
	}
	a.catchUp(d.Parts)
}

// catchUp advances the stores to a checkpoint in the background. It then reports that the attempt is ready for rows,
// with the event decide.Poised.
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
		calm := a.m.opts.AwaitGC
		if calm != nil {
			calm(sb.ctx)
		}
		sb.preloadIndexes()
		a.inbox.Put(decide.Poised{Eager: slices.Clone(sb.eager)})
	})
}

// advanceStore makes the standby store of a subtask consist of files. It extends the store if files were only added,
// and restores it from scratch otherwise.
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

// extendStore takes the standby store of a subtask and adds the files that it lacks. It returns nil if there is no such
// store, or if files were compacted in the meantime, in which case it closes the store.
func (a *attempt) extendStore(
	ctx context.Context, s dataflow.SubtaskID, files []dataflow.FileRef, isStandby bool,
) (*state.Store, error) {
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

// preloadIndexes loads the index and filter blocks of all stores into the block cache. It is the last step before rows
// may come, because the running attempt evicts them within seconds. The caller counts in catchingUp, so no store is
// taken or closed meanwhile.
func (sb *standbyStores) preloadIndexes() {
	var all sync.WaitGroup
	sb.mu.Lock()
	for _, st := range sb.stores {
		all.Go(func() { st.Touch(sb.ctx) })
	}
	sb.mu.Unlock()
	all.Wait()
}

// take removes the standby store of a subtask and returns it, or nil if there is none.
func (sb *standbyStores) take(s dataflow.SubtaskID) *state.Store {
	sb.mu.Lock()
	defer sb.mu.Unlock()
	st := sb.stores[s]
	delete(sb.stores, s)
	return st
}

// setFileLocations tells a store where its files are in the checkpoint store, if that is known by now. It may have
// linked some of them before they were uploaded.
func (sb *standbyStores) setFileLocations(st *state.Store) {
	sb.mu.Lock()
	defer sb.mu.Unlock()
	st.Placed(sb.confirmedFiles)
}

// close stops the catch-up and closes the stores that no subtask has taken.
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

// withLocalFiles takes the final snapshot of one of the predecessor's subtasks, and fills in the local paths of its
// files that are not uploaded yet but are on this disk.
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

// openAwaitingState opens a keyed subtask before its store is available. If it is the successor of a subtask in this
// process, it takes over that subtask's operator and in-memory state.
func (a *attempt) openAwaitingState(e decide.Await) {
	var handedOver *actors.HandedOver
	old := a.predecessor
	if e.Of != nil && old != nil && old.live.Of(*e.Of) != nil {
		handedOver = old.live.Of(*e.Of).HandedOver(*e.Of, e.Epoch)
	}
	if handedOver != nil {
		a.log.Info("a subtask goes on with the memory of the one before",
			"subtask", e.Subtask.String(), "of", e.Of.String(), "epoch", e.Epoch)
	}
	a.live.Of(e.Subtask).Await(e.Subtask, actors.Restored{Epoch: e.Epoch, Parts: e.Parts}, e.Speed, handedOver)
}

// removePredecessorDir deletes the predecessor's folder as soon as that has closed its stores. This attempt has linked
// the files that it needs by now.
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

// cancelStandbys cancels the standby attempts of this one, and waits until their stores are closed. It precedes the
// deletion of the job's folder, because Pebble reports a file that is removed under it as corrupt.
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

// promoteStandby turns a standby attempt into a normal one, and opens its remaining subtasks and its sinks. All earlier
// attempts have ended.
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

// forwardConfirmation cancels the former attempts and, once they have ended, passes the confirming Deploy on to the
// standby attempt. m.mu is held.
func (m *Manager) forwardConfirmation(d control.Deploy, former []control.To) {
	a, before := m.mu.attempts[d.To], m.cancelAttempts(former)
	m.wg.Go(func() {
		for _, b := range before {
			<-b.ended
		}
		a.inbox.Put(decide.Message{Message: d})
	})
}
