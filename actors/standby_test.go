package actors_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/actors"
	"github.com/weirstream/weir/actors/internal/fake"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// While one subtask of a head start waits for its state the others take rows, which no sink sees
// before the attempt is confirmed and started. In the end each row is counted once.
func TestHeadStart(t *testing.T) {
	rt := actors.New(actors.RuntimeOptions{})
	defer rt.Close()
	s := &setup{job: job(2), gen: &fake.Gen{Splits: 4, Rows: 100_000, Keys: 500}, table: &fake.Table{}, world: &fake.World{}}
	s.plan = plan(t, s.job, 2)
	triggered := make(chan struct{}) // rows wait for it, or the old attempt might leave none for the next
	s.job.Runners["even"] = func() spi.Runner {
		return &fake.Each{F: func(r fake.Row, at int64, emit func(fake.Row, int64)) {
			<-triggered
			emit(r, at)
		}}
	}
	defer checkCommittersClosed(t, s.table)
	old := s.start(t, rt, 1, 0, nil)
	old.a.(*actors.Attempt).Leave(1)
	old.a.Trigger(1)
	close(triggered)
	old.wait("the last epoch", func() bool { return old.finished == 1 })
	if err := old.a.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}

	next := job(3)
	p := plan(t, next, 3)
	b, sink := newBoss(t, &p, 1), &watchedSink{SinkDriver: s.table, opened: make(chan struct{}, 3)}
	a, err := rt.NewAttempt(actors.Options{
		Job: next, Plan: &p, Pipeline: "p", Attempt: 2, Events: b, Ahead: true,
		Sources: map[string]spi.SourceDriver{"src": s.gen}, Sinks: map[string]spi.SinkDriver{"out": sink},
		OpenStore: func(_ context.Context, id dataflow.SubtaskID, parts []dataflow.Part) (actors.Store, error) {
			return s.world.Open(p.Groups(id), parts), nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	b.a = a
	moves := dataflow.SubtaskID{Chain: "count", Index: 2}
	for _, id := range p.Subtasks() {
		if id != moves {
			a.StartStandby(id, actors.Restored{Epoch: 1, Parts: old.cuts})
		}
	}
	counts := func(s actors.SubtaskStats) bool {
		return s.Subtask.Chain == "count" && len(s.Operators) > 0 && s.Operators[0].RowsOut > 0
	}
	for !slices.ContainsFunc(a.Snapshot(), counts) {
		<-time.After(time.Millisecond)
	}
	if len(sink.opened) > 0 {
		t.Fatal("a sink was opened before the attempt was confirmed")
	}

	a.Confirm(*old.manifest)
	b.wait("ready", func() bool { return b.ready == len(p.Subtasks()) })
	a.Start()
	for e, ended := dataflow.Epoch(2), false; !ended; e++ {
		a.Trigger(e)
		b.wait("an epoch", func() bool { return b.finished == e || b.declined[e] })
		b.locked(func() { ended = len(b.ended) == len(p.Subtasks()) })
	}
	checkCounts(t, s.gen, s.table)
	if err := a.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// A watchedSink tells of each writer that is opened.
type watchedSink struct {
	spi.SinkDriver
	opened chan struct{}
}

func (s *watchedSink) OpenWriter(ctx context.Context, env spi.Env, restored map[int][]byte) (spi.Writer, error) {
	s.opened <- struct{}{}
	return s.SinkDriver.OpenWriter(ctx, env, restored)
}
