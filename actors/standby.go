package actors

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
)

// Leave tells that another attempt is to go on behind an epoch that is triggered next: sources
// rest behind its barrier, and each subtask says Events.Cut.
func (a *Attempt) Leave(e dataflow.Epoch) { a.order(leave, e) }

// RunAhead opens a subtask from those parts of an epoch that it needs, and lets its rows flow up
// to its sinks. The epoch need not be complete: nothing of this leaves the attempt before Start.
func (a *Attempt) RunAhead(s dataflow.SubtaskID, from Restored) {
	d := a.byID[s]
	if a.bring(d, from) {
		return
	}
	a.mu.Lock()
	d.ahead = true
	a.mu.Unlock()
	a.background(func(ctx context.Context) { d.open(ctx, from, opening{ahead: true}) })
}

// Confirm opens what is not open yet, from all parts of a checkpoint.
func (a *Attempt) Confirm(all Restored) {
	parts := a.opts.Topology.PartsByChain(all.Parts)
	for _, d := range a.drivers {
		from := all
		from.Parts = parts[d.id.Chain]
		a.mu.Lock()
		ahead := d.ahead
		a.mu.Unlock()
		a.bring(d, from)
		if ahead {
			a.send(d, confirmed{from})
		} else {
			a.background(func(ctx context.Context) { d.open(ctx, from, opening{}) })
		}
	}
}

// putOff keeps mail for a subtask that is not open yet, as others with a head start are. Credit
// bounds it. One without its store is not ready.
func (d *driver) putOff(msg message) (kept bool) {
	switch msg.(type) {
	case *items, *framed, *credit, arrived:
		kept = d.m == nil
	case confirmed:
		kept = d.m == nil || d.storeless
	}
	if kept {
		d.early = append(d.early, msg)
	}
	return kept
}

// fileEarly files what was put off.
func (d *driver) fileEarly() {
	early := d.early
	d.early = nil
	for _, msg := range early {
		d.file(msg)
	}
}

func (d *driver) isSink(op dataflow.OperatorID) bool {
	return d.a.opts.Topology.Operator(op).Kind == dataflow.KindSink
}

// openSinks opens those of a subtask that runs ahead, off the turn, and sends them to the actor.
func (d *driver) openSinks(ctx context.Context, was Restored) {
	var cfg subtask.Config
	var with resources
	err := guard(func() (err error) {
		if cfg, err = d.a.opts.Topology.Restore(d.id, was.Parts); err != nil {
			return err
		}
		return d.openSinkOps(ctx, &cfg, was.Epoch, &with)
	})
	d.mu.Lock() // the attempt closes them, also if it was stopped meanwhile
	d.with.writers, d.with.sequences = with.writers, with.sequences
	d.with.committers = with.committers
	d.mu.Unlock()
	if err != nil {
		d.a.send(d, died{err: fmt.Errorf("open: %w", err)})
		return
	}
	d.a.send(d, attached{cfg.Ops})
}
