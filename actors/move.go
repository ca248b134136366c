package actors

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
)

// This file passes a live keyed operator from a subtask of the old attempt to its successor in the new one, during a
// handover that does not change the job's code. Both run in the same process. The successor gets the operator with its
// in-memory state, so it processes the key groups that both own at once, without waiting for a restore:
//
//	old attempt  Move, Trigger        at the barrier, the subtask gives up its operator, and reports Events.Passed
//	             HandedOver               the worker takes that operator
//	new attempt  Await                the successor runs it on the old store; rows of other key groups are diverted
//	             StartStandby or Confirm  its own store is opened, and it processes the diverted rows (Events.CaughtUp)
//
// Invariants:
//   - A handed-over operator is taken at most once. The old subtask cannot continue without it, and fails with ErrMoved
//     if the handover is abandoned.
//   - The old store stays open for as long as either subtask may read it, even after the old attempt was stopped. It is
//     reference-counted, and the last user closes it.

// ErrMoved is the failure of a subtask that has handed its operator over, but whose attempt was to continue after all.
var ErrMoved = subtask.ErrMoved

// A HandedOver holds the runner that a keyed subtask has given up at the barrier of Move, and a reference to that
// subtask's store.
type HandedOver struct {
	epoch   dataflow.Epoch
	state   *subtask.HandedOver
	release func() error // releases that reference; idempotent
}

// A sharedStore is a reference-counted Store.
type sharedStore struct {
	Store
	extraRefs atomic.Int32 // the references besides that of the subtask that opened it
}

// Close releases one reference, and closes the store if that was the last.
func (s *sharedStore) Close() error {
	if s.extraRefs.Add(-1) >= 0 {
		return nil
	}
	return s.Store.Close()
}

// Move is like Leave, but keyed subtasks also hand their operators over (see HandedOver), and report Events.Passed.
func (a *Attempt) Move(e dataflow.Epoch) { a.broadcast(orderMove, e) }

// HandedOver takes the operator that a subtask has handed over at an epoch, or returns nil. The caller must pass it to
// Await of the new attempt, which releases the old store.
func (a *Attempt) HandedOver(s dataflow.SubtaskID, e dataflow.Epoch) *HandedOver {
	sub := a.byID[s]
	a.mu.Lock()
	defer a.mu.Unlock()
	l := sub.handedOver
	// A stopped attempt may already be closing the store.
	if l == nil || l.epoch != e || a.mu.stopped {
		return nil
	}
	sub.handedOver = nil
	sub.shared.extraRefs.Add(1)
	l.release = sync.OnceValue(sub.shared.Close)
	return l
}

// Await opens a keyed subtask of a standby attempt without its store, from parts that have no files yet. With a
// HandedOver, the subtask processes the key groups that it shares with its predecessor. Other rows wait until
// StartStandby or Confirm has opened the store. speed is the lowest that Events.Passed has reported for the chain.
// Events.CaughtUp follows.
func (a *Attempt) Await(s dataflow.SubtaskID, from Restored, speed float64, l *HandedOver) {
	sub, awaited := a.byID[s], &subtask.Awaited{Speed: speed}
	a.mu.Lock()
	sub.standby, sub.awaitsStore = true, true
	stopped := a.mu.stopped
	if l != nil && !stopped {
		sub.releaseOldStore, awaited.HandedOver = l.release, l.state
	}
	a.mu.Unlock()
	if l != nil && stopped {
		// The shutdown may be past releasing it. A stopped attempt has nobody to report an error to.
		_ = l.release()
	}
	a.background(func(ctx context.Context) { sub.open(ctx, from, openMode{standby: true, awaited: awaited}) })
}

// openAwaitedStore starts to open the store of a subtask that Await has opened without one. It reports false if the
// subtask awaits no store, or an earlier call has done this.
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

// installStore gives the machine its own store, and releases the predecessor's in the background, because closing a
// store may block.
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

// releasePredecessorStore releases the reference that came with a handed-over operator, if any. It is idempotent.
func (sub *subtaskActor) releasePredecessorStore() error {
	sub.a.mu.Lock()
	release := sub.releaseOldStore
	sub.a.mu.Unlock()
	if release == nil {
		return nil
	}
	return release()
}

// Passed records the handed-over operator before it reports the event, upon which the worker calls Attempt.HandedOver.
func (e effects) Passed(epoch dataflow.Epoch, p subtask.HandoverReport) {
	sub := e.sub
	if p.HandedOver != nil {
		sub.a.mu.Lock()
		sub.handedOver = &HandedOver{epoch: epoch, state: p.HandedOver}
		sub.a.mu.Unlock()
	}
	sub.a.opts.Events.Passed(epoch, p.Part, p.Speed)
}

func (e effects) CaughtUp() { e.sub.a.opts.Events.CaughtUp(e.sub.id) }
