package actors

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
)

// Leave tells that another attempt is to go on behind an epoch that is triggered next: sources
// rest behind its barrier, and each subtask says Events.Cut.
func (a *Attempt) Leave(e dataflow.Epoch) { a.broadcast(orderLeave, e) }

// RunAhead opens a subtask from those parts of an epoch that it needs, and lets its rows flow up
// to its sinks. The epoch need not be complete: nothing of this leaves the attempt before Start.
func (a *Attempt) RunAhead(s dataflow.SubtaskID, from Restored) {
	sub := a.byID[s]
	if a.openAwaitedStore(sub, from) {
		return
	}
	a.mu.Lock()
	sub.standby = true
	a.mu.Unlock()
	a.background(func(ctx context.Context) { sub.open(ctx, from, openMode{standby: true}) })
}

// Confirm opens what is not open yet, from all parts of a checkpoint.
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

// stash keeps mail for a subtask that is not open yet, as others with a head start are. Credit
// bounds it. One without its store is not ready.
func (sub *subtaskActor) stash(msg message) (kept bool) {
	switch msg.(type) {
	case *items, *remoteFrame, *credit, storeOpened:
		kept = sub.machine == nil
	case confirmed:
		kept = sub.machine == nil || sub.lacksStore
	}
	if kept {
		sub.stashed = append(sub.stashed, msg)
	}
	return kept
}

// unstash files what was put off.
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

// openStandbySinks opens those of a subtask that runs ahead, off the turn, and sends them to the actor.
func (sub *subtaskActor) openStandbySinks(ctx context.Context, restored Restored) {
	var cfg subtask.Config
	var conns connectors
	err := guard(func() (err error) {
		if cfg, err = sub.a.opts.Topology.Restore(sub.id, restored.Parts); err != nil {
			return err
		}
		return sub.openSinkOps(ctx, &cfg, restored.Epoch, &conns)
	})
	sub.mu.Lock() // the attempt closes them, also if it was stopped meanwhile
	sub.connectors.writers, sub.connectors.sequences = conns.writers, conns.sequences
	sub.connectors.committers = conns.committers
	sub.mu.Unlock()
	if err != nil {
		sub.a.send(sub, backgroundFailed{err: fmt.Errorf("open: %w", err)})
		return
	}
	sub.a.send(sub, sinksOpened{cfg.Ops})
}
