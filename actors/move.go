package actors

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
)

// ErrMoved is what subtasks fail of whose attempt is to go on behind the epoch of Move.
var ErrMoved = subtask.ErrMoved

// A Legacy is what a keyed subtask has left at the barrier of Move: its runner, and a share in its store.
type Legacy struct {
	epoch   dataflow.Epoch
	state   *subtask.Legacy
	release func() error // gives the share up, once
}

// A sharedStore is closed by the last who reads it.
type sharedStore struct {
	Store
	extraRefs atomic.Int32
}

// Close implements Store.
func (s *sharedStore) Close() error {
	if s.extraRefs.Add(-1) >= 0 {
		return nil
	}
	return s.Store.Close()
}

// Move is Leave where keyed subtasks leave a Legacy, and say Events.Passed.
func (a *Attempt) Move(e dataflow.Epoch) { a.broadcast(orderMove, e) }

// Legacy takes what a subtask has left at an epoch, for Await; nil if there is none.
func (a *Attempt) Legacy(s dataflow.SubtaskID, e dataflow.Epoch) *Legacy {
	sub := a.byID[s]
	a.mu.Lock()
	defer a.mu.Unlock()
	l := sub.handedOver
	if l == nil || l.epoch != e || a.mu.stopped {
		return nil
	}
	sub.handedOver = nil
	sub.shared.extraRefs.Add(1)
	l.release = sync.OnceValue(sub.shared.Close)
	return l
}

// Await opens a keyed subtask of a head start from parts that have no files yet. With a Legacy it takes rows of
// the key groups that stay; the others wait until RunAhead or Confirm has brought their state. speed is the least
// that Events.Passed said of its chain. Events.CaughtUp follows.
func (a *Attempt) Await(s dataflow.SubtaskID, from Restored, speed float64, l *Legacy) {
	sub, awaited := a.byID[s], &subtask.Awaited{Speed: speed}
	a.mu.Lock()
	sub.standby, sub.awaitsStore = true, true
	stopped := a.mu.stopped
	if l != nil && !stopped {
		sub.releaseOldStore, awaited.Legacy = l.release, l.state
	}
	a.mu.Unlock()
	if l != nil && stopped {
		_ = l.release() // nobody is left to hear of it
	}
	a.background(func(ctx context.Context) { sub.open(ctx, from, openMode{standby: true, awaited: awaited}) })
}

// openAwaitedStore opens the store of a subtask that awaits it, and reports whether it did.
func (a *Attempt) openAwaitedStore(sub *subtaskActor, from Restored) bool {
	a.mu.Lock()
	awaits := sub.awaitsStore
	sub.awaitsStore = false
	a.mu.Unlock()
	if awaits {
		a.background(func(ctx context.Context) {
			var s Store
			err := guard(func() (err error) { s, err = sub.openStore(ctx, from); return err })
			if err != nil {
				a.send(sub, backgroundFailed{err: fmt.Errorf("open: %w", err)})
				return
			}
			a.send(sub, storeOpened{s})
		})
	}
	return awaits
}

// installStore gives the machine its store, and goes on with what waited for that.
func (sub *subtaskActor) installStore(s Store) {
	sub.machine.Arrive(s)
	sub.lacksStore = false
	sub.a.background(func(context.Context) {
		if err := sub.releasePredecessorStore(); err != nil {
			sub.log.Warn("the store of the attempt before was not closed", "err", err)
		}
	})
	sub.unstash()
}

// releasePredecessorStore gives up the share in the store of its legacy.
func (sub *subtaskActor) releasePredecessorStore() error {
	sub.a.mu.Lock()
	release := sub.releaseOldStore
	sub.a.mu.Unlock()
	if release == nil {
		return nil
	}
	return release()
}

func (e effects) Passed(epoch dataflow.Epoch, p subtask.Passage) {
	sub := e.sub
	if p.Legacy != nil {
		sub.a.mu.Lock()
		sub.handedOver = &Legacy{epoch: epoch, state: p.Legacy}
		sub.a.mu.Unlock()
	}
	sub.a.opts.Events.Passed(epoch, p.Part, p.Speed)
}

func (e effects) CaughtUp() { e.sub.a.opts.Events.CaughtUp(e.sub.id) }
