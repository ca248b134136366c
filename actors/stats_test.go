package actors_test

import (
	"testing"
	"time"

	"github.com/weirstream/weir/actors"
	"github.com/weirstream/weir/actors/internal/fake"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
)

// stallAtEnd keeps a subtask in the turn in which it ends, as an overloaded machine may.
type stallAtEnd struct {
	actors.Events
	ended, resume chan struct{}
}

func (e stallAtEnd) Ended(dataflow.SubtaskID, bool) {
	close(e.ended)
	<-e.resume
}

func TestCountersAreFinalWhenASubtaskEnds(t *testing.T) {
	const rows = 100
	now := clock.NewFake(time.Unix(1, 0))
	rt := actors.New(actors.RuntimeOptions{Clock: now})
	defer rt.Close()
	j := &fake.Job{Groups: 128}
	j.Add("src", dataflow.KindSource, 1, nil, "")
	j.Add("out", dataflow.KindSink, 1, nil, dataflow.Forward, "src")
	stall := stallAtEnd{ended: make(chan struct{}), resume: make(chan struct{})}
	s := &setup{job: j, gen: &fake.Gen{Splits: 1, Rows: rows, Keys: 10}, table: &fake.Table{}, world: &fake.World{}, plan: plan(t, j, 1)}
	s.tune = func(o *actors.Options) {
		stall.Events = o.Events
		o.Events = stall
	}
	b := s.start(t, rt, 1, 0, nil)
	<-stall.ended
	now.Advance(100 * time.Millisecond)
	if got := b.a.Snapshot()[0].Operators; len(got) != 2 || got[1].RowsIn != rows {
		t.Errorf("the operators are %+v, want %d rows into the sink", got, rows)
	}
	close(stall.resume)
	if err := b.a.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
}
