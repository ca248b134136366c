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
	a.mu.Lock()
	d.ahead = true
	a.mu.Unlock()
	a.background(func(ctx context.Context) { d.open(ctx, from, true) })
}

// Confirm opens what is not open yet, from all parts of a checkpoint.
func (a *Attempt) Confirm(from Restored) {
	for _, d := range a.drivers {
		a.mu.Lock()
		ahead := d.ahead
		a.mu.Unlock()
		if ahead {
			a.send(d, confirmed{from})
		} else {
			a.background(func(ctx context.Context) { d.open(ctx, from, false) })
		}
	}
}

// putOff keeps mail for a subtask that is not open yet, as others with a head start are. Credit
// bounds it.
func (d *driver) putOff(msg message) bool {
	if d.m != nil {
		return false
	}
	switch msg.(type) {
	case *items, *framed, *credit, confirmed:
		d.early = append(d.early, msg)
		return true
	}
	return false
}

func (d *driver) isSink(op dataflow.OperatorID) bool {
	return d.a.opts.Plan.Graph.Operator(op).Kind == dataflow.KindSink
}

// openSinks opens those of a subtask that runs ahead, off the turn, and sends them to the actor.
func (d *driver) openSinks(ctx context.Context, was Restored) {
	var cfg subtask.Config
	var with resources
	err := guard(func() (err error) {
		if cfg, err = subtask.Restore(d.a.opts.Plan, d.id, was.Parts); err != nil {
			return err
		}
		for i, op := range cfg.Ops {
			if !d.isSink(op.Name) {
				continue
			}
			if err := d.openOp(ctx, &cfg, i, was.Epoch, &with); err != nil {
				return fmt.Errorf("operator %q: %w", op.Name, err)
			}
		}
		return nil
	})
	d.mu.Lock() // the attempt closes them, also if it was stopped meanwhile
	d.with.writers = with.writers
	d.mu.Unlock()
	if err != nil {
		d.a.send(d, died{err: fmt.Errorf("open: %w", err)})
		return
	}
	d.a.send(d, attached{cfg.Ops})
}
