package actors

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
)

// This file lets a new attempt run ahead during a handover, which moves a running job for a rescale, an upgrade or a
// drain. The new attempt is a standby (Options.Ahead). It starts from the old attempt's final snapshots without waiting
// until that checkpoint is complete and committed, which shortens the pause:
//
//	old attempt  Leave, Trigger    its sources pause at the barrier, and its subtasks report Events.Cut
//	standby      StartStandby          a subtask is opened without sinks, and its output is buffered in front of them
//	old attempt  Commit, Halt      the final checkpoint is committed
//	standby      Confirm, Start    the sinks are opened and started, and get the buffered rows
//
// Invariant: a standby attempt writes no output until it is confirmed and started, because its sinks are not even open.
// It can therefore be discarded at any time before that. Its subtasks open at different times, so each stashes the rows
// that arrive too early, and processes them later in the same order.

// Leave announces, before the Trigger of an epoch, that another attempt will continue from that epoch. Sources then
// pause after its barrier, and each subtask reports its final snapshot to Events.Cut.
func (a *Attempt) Leave(e dataflow.Epoch) { a.broadcast(orderLeave, e) }

// StartStandby opens a subtask of a standby attempt from the parts that it needs, and lets its rows flow up to its
// sinks. The epoch need not be complete. If Await has already opened the subtask, StartStandby only opens its store.
func (a *Attempt) StartStandby(s dataflow.SubtaskID, from Restored) {
	sub := a.byID[s]
	if a.openAwaitedStore(sub, from) {
		return
	}
	a.mu.Lock()
	sub.standby = true
	a.mu.Unlock()
	a.background(func(ctx context.Context) { sub.open(ctx, from, openMode{standby: true}) })
}

// Confirm opens everything that is not open yet, from all parts of a complete checkpoint. Each subtask then reports
// Events.Ready. It is called once. NewAttempt calls it for an attempt that is not a standby.
func (a *Attempt) Confirm(all Restored) {
	parts := a.opts.Topology.PartsByChain(all.Parts)
	for _, sub := range a.subtasks {
		from := all
		from.Parts = parts[sub.id.Chain]
		a.mu.Lock()
		standby := sub.standby
		a.mu.Unlock()
		a.openAwaitedStore(sub, from)
		if standby {
			a.send(sub, confirmed{from})
		} else {
			a.background(func(ctx context.Context) { sub.open(ctx, from, openMode{}) })
		}
	}
}

// stash keeps a message that the subtask cannot handle yet, and reports whether it did. Other standby subtasks may send
// rows before this one is open. Credit bounds how many.
func (sub *subtaskActor) stash(msg message) (kept bool) {
	switch msg.(type) {
	case *items, *remoteFrame, *credit, storeOpened:
		kept = sub.machine == nil
	case confirmed:
		// Confirmation leads to Events.Ready, which a subtask must not report before it has its store.
		kept = sub.machine == nil || sub.lacksStore
	}
	if kept {
		sub.stashed = append(sub.stashed, msg)
	}
	return kept
}

// unstash dispatches the stashed messages in order. Those that are still too early are stashed again.
func (sub *subtaskActor) unstash() {
	stashed := sub.stashed
	sub.stashed = nil
	for _, msg := range stashed {
		sub.dispatch(msg)
	}
}

func (sub *subtaskActor) isSink(op dataflow.OperatorID) bool {
	return sub.a.opts.Topology.Operator(op).Kind == dataflow.KindSink
}

// openStandbySinks opens the sinks of a standby subtask, and sends them to its actor. It runs in the background.
func (sub *subtaskActor) openStandbySinks(ctx context.Context, restored Restored) {
	var cfg subtask.Config
	var conns connectors
	err := guard(func() (err error) {
		if cfg, err = sub.a.opts.Topology.Restore(sub.id, restored.Parts); err != nil {
			return err
		}
		return sub.openSinkOps(ctx, &cfg, restored.Epoch, &conns)
	})
	// Attempt.shutdown waits for this goroutine and then closes the connectors. The actor may never get the message.
	sub.mu.Lock()
	sub.connectors.writers, sub.connectors.sequences = conns.writers, conns.sequences
	sub.connectors.committers = conns.committers
	sub.mu.Unlock()
	if err != nil {
		sub.a.send(sub, backgroundFailed{err: fmt.Errorf("open: %w", err)})
		return
	}
	sub.a.send(sub, sinksOpened{cfg.Ops})
}
