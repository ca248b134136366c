package streamtest

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// A worker carries out what one subtask of a cluster decides. It implements subtask.Effects and,
// with its table, subtask.Store.
type worker struct {
	*table
	c       *cluster
	id      dataflow.SubtaskID
	m       *subtask.Machine
	groups  dataflow.KeyGroups
	states  map[dataflow.StateID]bool
	in, out []*pipe
	ready   bool  // a turn may do something
	wakeAt  int64 // when it has asked for one; 0: it has not
}

// limits are what the subtasks of an attempt have.
type limits struct {
	batch  int
	window channel.Window
	memory int64
}

// open restores the subtask from parts, and starts it.
func (w *worker) open(plan *dataflow.Plan, parts []dataflow.Part, how limits) error {
	c := w.c
	cfg, err := subtask.Restore(plan, w.id, parts)
	if err != nil {
		return err
	}
	cfg.Attempt, cfg.LastEpoch, cfg.Effects, cfg.Store = c.attempt, c.epoch, w, w
	cfg.BatchRows, cfg.Window, cfg.MemoryBudget = how.batch, how.window, how.memory
	cfg.Clock = func() int64 { return c.beat().now }
	if cfg.Clocked {
		return errors.New("it has KeyedSpec.Clocked, which only a Harness can test")
	}
	w.groups, w.states = cfg.Groups, map[dataflow.StateID]bool{}
	for i := range cfg.Ops {
		op := &cfg.Ops[i]
		for _, s := range c.h.job.States(op.Name) {
			w.states[c.h.stateID(op.Name, s.Name)] = true
		}
		if err := w.openOp(op, plan.Graph.Operator(op.Name), cfg.Finished); err != nil {
			return fmt.Errorf("operator %q: %w", op.Name, err)
		}
	}
	switch {
	case c.moving == nil:
		maps.Copy(w.rows, w.rowsOf(c.complete))
	case cfg.Groups.Len() > 0 && !cfg.Finished:
		c.moving.await(w, &cfg)
	}
	for i := range cfg.Outs {
		if out := &cfg.Outs[i]; out.Exchange == dataflow.Hash {
			if out.Router, err = c.h.job.NewRouter(plan.Edges[out.Edge].Edge); err != nil {
				return err
			}
		}
	}
	if w.m, err = subtask.New(cfg); err == nil {
		w.m.Start()
	}
	return err
}

// rowsOf returns its rows of a checkpoint.
func (w *worker) rowsOf(cp *checkpoint) map[string][]byte {
	rows := maps.Clone(cp.rows)
	maps.DeleteFunc(rows, func(key string, _ []byte) bool {
		k, _ := dataflow.ParseRowKey([]byte(key), false)
		return !w.states[k.State] || !w.groups.Contains(k.Group)
	})
	return rows
}

func (w *worker) openOp(c *subtask.Op, op *dataflow.Operator, finished bool) (err error) {
	h := w.c.h
	switch {
	case op.Kind == dataflow.KindSource:
		p := &player{c: w.c, source: op.Name, index: w.id.Index, of: c.Parallelism}
		if c.Source = p; !finished {
			c.Reader = playReader{p}
		}
		p.SourceRunner, err = h.job.NewSource(op.Name)
	case op.Kind == dataflow.KindSink, op.Type == stream.ChangesType: // changes are compared as they come
		c.Writer = &keeper{c: w.c}
	default:
		c.State = func(name string) (dataflow.StateID, spi.Codec, spi.Codec, error) { return h.state(op.Name, name) }
		c.Runner, err = h.job.NewRunner(op.Name)
		unbound(c.Runner)
	}
	return err
}

// turn lets the subtask do a few pieces of work.
func (w *worker) turn(now int64) {
	w.c.h.t.Helper()
	left := 1 + w.c.rng.IntN(4)
	w.wakeAt = 0
	w.ready = w.m.Turn(now, func() bool { left--; return left > 0 }) == subtask.More || w.wakeAt != 0 && w.wakeAt <= now
	if op, err := w.m.Err(); err != nil {
		w.c.h.t.Fatalf("streamtest: operator %q, subtask %d: %v", op, w.id.Index, err)
	}
}

// later tells the subtask something after a delay.
func (w *worker) later(f func()) {
	w.c.chores = append(w.c.chores, func() {
		f()
		w.ready = true
	})
}

// Send is of subtask.Effects, like the methods down to Count.
func (w *worker) Send(out int, it channel.Item) { w.out[out].items = append(w.out[out].items, it) }

// Grant sends credit.
func (w *worker) Grant(in int, c channel.Credit) { w.in[in].credit = append(w.in[in].credit, c) }

// Write puts what is frozen into the table, while the subtask goes on.
func (w *worker) Write(_ dataflow.Epoch, _ int, frozen []spi.Frozen) {
	write := func() {
		for _, f := range frozen {
			if err := w.apply(f); err != nil {
				w.c.h.t.Fatalf("streamtest: subtask %s: %v", w.id, err)
			}
		}
		w.later(func() { w.m.Written(nil) })
	}
	w.later(func() {
		if !w.c.moving.putsOff(w, write) {
			write()
		}
	})
}

// Acked tells the cluster.
func (w *worker) Acked(_ dataflow.Epoch, p dataflow.Part, _ []dataflow.FileRef) { w.c.acked(w, p) }

// Cut says nothing that the ack does not, which comes as soon.
func (*worker) Cut(dataflow.Epoch, dataflow.Part) {}

// CaughtUp is of no interest: the next barrier may come before.
func (*worker) CaughtUp() {}

// Declined fails the run, in which nothing gives a reason for it.
func (w *worker) Declined(_ dataflow.Epoch, err error) { w.m.Kill(err) }

// Ended needs no answer: the tape says when the job ends.
func (*worker) Ended(bool) {}

// WakeAt notes the earliest wish.
func (w *worker) WakeAt(us int64) {
	if w.wakeAt == 0 || us < w.wakeAt {
		w.wakeAt = us
	}
}

// Prepared brings a sink's answer.
func (w *worker) Prepared(op int, e dataflow.Epoch, p spi.Prepared, err error) {
	w.later(func() { w.m.Prepared(op, e, p, err) })
}

// Call makes a call, and brings its answer later still.
func (w *worker) Call(op int, call func(context.Context), back func()) {
	w.later(func() {
		call(w.c.h.t.Context())
		w.later(func() { w.m.Returned(op, back) })
	})
}

// Count is for people.
func (*worker) Count(int, string, int64) {}

// Files is of subtask.Store. A checkpoint has the table itself.
func (*worker) Files() []dataflow.FileRef { return nil }

// Completed is of subtask.Store.
func (*worker) Completed(dataflow.Epoch) {}

// A keeper is the writer of any sink: what it prepares counts once a checkpoint with it is complete.
type keeper struct {
	c    *cluster
	rows spi.Batch
}

// Start is of spi.Writer, like the rest.
func (*keeper) Start(context.Context) error { return nil }

// Write takes all rows.
func (k *keeper) Write(b spi.Batch, from int) (int, error) {
	if k.rows == nil {
		k.rows = b.New(b.Len())
	}
	k.rows.Append(b, from, b.Len())
	return b.Len() - from, nil
}

// Prepare hands the rows over.
func (k *keeper) Prepare(_ dataflow.Epoch, _ bool, done func(spi.Prepared, error)) {
	var p spi.Prepared
	if k.rows != nil {
		p.Handles = [][]byte{binary.BigEndian.AppendUint32(nil, uint32(len(k.c.prepared)))}
		k.c.prepared, k.rows = append(k.c.prepared, k.rows), nil
	}
	done(p, nil)
}

// handleNumber returns the place in cluster.prepared that a handle names.
func handleNumber(handle []byte) int { return int(binary.BigEndian.Uint32(handle)) }

// Finished frees nothing.
func (*keeper) Finished(dataflow.Epoch) {}

// Close has nothing to release.
func (*keeper) Close() error { return nil }
