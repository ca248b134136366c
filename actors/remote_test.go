package actors_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/actors"
	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/actors/frame"
	"github.com/weirstream/weir/actors/internal/fake"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// crew is one attempt over several workers.
type crew []*actors.Attempt

func (c crew) each(f func(*actors.Attempt)) {
	for _, a := range c {
		f(a)
	}
}

func (c crew) Start()                    { c.each((*actors.Attempt).Start) }
func (c crew) Trigger(e dataflow.Epoch)  { c.each(func(a *actors.Attempt) { a.Trigger(e) }) }
func (c crew) Abort(e dataflow.Epoch)    { c.each(func(a *actors.Attempt) { a.Abort(e) }) }
func (c crew) Complete(e dataflow.Epoch) { c.each(func(a *actors.Attempt) { a.Complete(e) }) }
func (c crew) Finished(e dataflow.Epoch) { c.each(func(a *actors.Attempt) { a.Finished(e) }) }

func (c crew) Commit(e dataflow.Epoch, h map[dataflow.OperatorID][]dataflow.CommitHandle) {
	c.each(func(a *actors.Attempt) { a.Commit(e, h) })
}

func (c crew) Snapshot() (all []actors.SubtaskStats) {
	c.each(func(a *actors.Attempt) { all = append(all, a.Snapshot()...) })
	return all
}

func (c crew) Stop(ctx context.Context) error {
	var errs []error
	c.each(func(a *actors.Attempt) { errs = append(errs, a.Stop(ctx)) })
	return errors.Join(errs...)
}

// wire is the link to the worker that runs the subtasks of index i: it delivers at
// once.
type wire struct {
	t  *testing.T
	to func() *actors.Attempt
}

func (w wire) Dial(dataflow.SubtaskID) (actors.Link, error) { return w, nil }

func (w wire) Ends(dataflow.SubtaskID) string { return "one and the other" }

func (w wire) Send(b []byte) {
	if err := w.to().Deliver(b); err != nil {
		w.t.Errorf("deliver: %v", err)
	}
	clear(b) // what was delivered is not kept
}

// newer is the codec of a version that has a second encoding, which the older one refuses.
type newer struct {
	fake.Codec
	second bool
	read   *atomic.Int64 // batches in the second one
}

func (c newer) For(e frame.Encodings) frame.Codec { return newer{second: e&frame.Columns != 0} }

func (c newer) Append(dst []byte, b spi.Batch) ([]byte, error) {
	dst, err := c.Codec.Append(dst, b)
	if c.second {
		dst = append(dst, 0)
	}
	return dst, err
}

func (c newer) Decode(src []byte, free spi.Batch) (spi.Batch, error) {
	c.read.Add(int64(len(src) % 2))
	return c.Codec.Decode(src[:len(src)&^1], free)
}

// A job over two workers, all rows between them as frames, counts every row once. Batches go by columns
// only where both know them.
func TestTwoWorkers(t *testing.T) {
	var read atomic.Int64
	if twoWorkers(t, fake.Codec{}, newer{read: &read}); read.Load() != 0 {
		t.Errorf("an older worker sent %d batches by columns", read.Load())
	}
	if twoWorkers(t, newer{read: &read}, newer{read: &read}); read.Load() == 0 {
		t.Error("workers that know columns sent none")
	}
}

// share fills in o for the worker that runs the subtasks of index i.
func share(o actors.Options, i int, gen *fake.Gen, table *fake.Table, world *fake.World) actors.Options {
	o.Attempt = 1
	for _, s := range o.Plan.Subtasks() {
		if s.Index == i {
			o.Subtasks = append(o.Subtasks, s)
		}
	}
	o.Sources, o.Sinks = map[string]spi.SourceDriver{"src": gen}, map[string]spi.SinkDriver{"out": table}
	o.OpenStore = func(_ context.Context, id dataflow.SubtaskID, _ []dataflow.Part) (actors.Store, error) {
		return world.Open(o.Plan.Groups(id), nil), nil
	}
	return o
}

func twoWorkers(t *testing.T, codecs ...frame.Codec) {
	j := job(2)
	pl := plan(t, j, 2)
	gen, table, world := &fake.Gen{Splits: 4, Rows: 20_000, Keys: 300}, &fake.Table{}, &fake.World{}
	b := newBoss(t, &pl, 1)
	both := make(crew, 2)
	var rts []*actors.Runtime
	for i := range both {
		rt := actors.New(actors.RuntimeOptions{})
		rts = append(rts, rt)
		o := share(actors.Options{Job: j, Plan: &pl, Events: b}, i, gen, table, world)
		o.Dialer = wire{t, func() *actors.Attempt { return both[1-i] }}
		o.Rows = func(int) (frame.Codec, error) { return codecs[i], nil }
		a, err := rt.NewAttempt(o)
		if err != nil {
			t.Fatal(err)
		}
		both[i] = a
	}
	b.a = both
	b.wait("ready", func() bool { return b.ready == 4 })
	both.Start()
	for e := dataflow.Epoch(1); ; e++ {
		both.Trigger(e)
		b.wait("an epoch", func() bool { return b.finished == e || b.declined[e] })
		done := false
		b.locked(func() { done = len(b.ended) == 4 })
		if done {
			break
		}
	}
	checkCounts(t, gen, table)

	// A frame that is damaged or strange is refused; a subtask can be failed.
	if err := both[0].Deliver([]byte("what is this, forty-two bytes of nothing?!")); err == nil {
		t.Error("nonsense was delivered")
	}
	if err := both[0].Deliver(frame.AppendCredit(nil, dataflow.ChannelID{Edge: 9}, 1, channel.Credit{})); err == nil || !strings.Contains(err.Error(), "9:0>0") {
		t.Errorf("credit of an unknown channel: %v", err)
	}
	both[0].Fail(dataflow.SubtaskID{Chain: "src"}, errors.New("link lost"))
	b.mu.Lock()
	for len(b.failed) == 0 {
		b.cond.Wait()
	}
	b.mu.Unlock()
	if err := both.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, rt := range rts {
		if err := rt.Close(); err != nil {
			t.Error(err)
		}
	}
}
