package actors

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/actors/internal/fake"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// closing is a source whose reader knows what it is asked after it was closed.
type closing struct {
	fake.Blank
	closed atomic.Bool
	late   atomic.Int64
}

func (s *closing) Open(ctx context.Context, env spi.Env, restored []dataflow.SplitState, gen spi.SourceRunner) (spi.Reader, error) {
	r, err := s.Blank.Open(ctx, env, restored, gen)
	return &closingReader{r, s}, err
}

type closingReader struct {
	spi.Reader
	s *closing
}

func (r *closingReader) Poll(b spi.Batch, max int, bad *[]spi.Rejected) (int, int, error) {
	if r.s.closed.Load() {
		r.s.late.Add(1)
	}
	return r.Reader.Poll(b, max, bad)
}

func (r *closingReader) Ended() bool { return false }

func (r *closingReader) Close() error {
	r.s.closed.Store(true)
	return r.Reader.Close()
}

// quiet tells when a subtask is ready, and that none failed.
type quiet struct {
	Events
	ready  chan struct{}
	failed atomic.Int64
}

func (q *quiet) Ready(dataflow.SubtaskID) { close(q.ready) }

func (q *quiet) Failed(dataflow.SubtaskID, error, bool) { q.failed.Add(1) }

// Messages that an actor has taken out of its mailbox when the attempt is stopped come
// to nothing: what was opened for the subtask is closed by then.
func TestMailAfterStop(t *testing.T) {
	rt := New(RuntimeOptions{})
	defer rt.Close()
	j := &fake.Job{Groups: 8}
	j.Add("src", dataflow.KindSource, 1, nil, "")
	j.Add("out", dataflow.KindSink, 1, nil, dataflow.Forward, "src")
	plan, err := dataflow.MakePlan(j.G, 1, j.Groups)
	if err != nil {
		t.Fatal(err)
	}
	src, events := &closing{}, &quiet{ready: make(chan struct{})}
	a, err := rt.NewAttempt(Options{Job: j, Plan: &plan, Attempt: 1, Events: events,
		Sources: map[string]spi.SourceDriver{"src": src}, Sinks: map[string]spi.SinkDriver{"out": &fake.Table{}}})
	if err != nil {
		t.Fatal(err)
	}
	<-events.ready
	if err := a.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	sub := a.subtasks[0]
	for _, msg := range []message{writersStarted{}, turn{}, order{orderTrigger, 1}, turn{}, order{orderFinish, 1}, backgroundFailed{err: context.Canceled}} {
		sub.handle(msg) // as the goroutine that took it does
	}
	if n := src.late.Load(); sub.running || n > 0 {
		t.Errorf("running %v, a closed reader was polled %d times", sub.running, n)
	}
	if n := events.failed.Load(); n > 0 {
		t.Errorf("%d failures were told after the stop", n)
	}
}

// User code that returns after its attempt was stopped writes no row any more: the next
// attempt does.
func TestNoRowsAfterStop(t *testing.T) {
	rt := New(RuntimeOptions{})
	defer rt.Close()
	entered, leave := make(chan struct{}), make(chan struct{})
	var once sync.Once
	j := &fake.Job{Groups: 8}
	j.Add("src", dataflow.KindSource, 1, nil, "")
	j.Add("stuck", dataflow.KindOp, 1, func() spi.Runner {
		return &fake.Each{F: func(r fake.Row, at int64, emit func(fake.Row, int64)) {
			once.Do(func() { close(entered); <-leave })
			emit(r, at)
		}}
	}, dataflow.Forward, "src")
	j.Add("out", dataflow.KindSink, 1, nil, dataflow.Forward, "stuck")
	plan, err := dataflow.MakePlan(j.G, 1, j.Groups)
	if err != nil {
		t.Fatal(err)
	}
	var writes atomic.Int64
	table := &fake.Table{Full: func() bool { writes.Add(1); return false }}
	events := &quiet{ready: make(chan struct{})}
	a, err := rt.NewAttempt(Options{Job: j, Plan: &plan, Attempt: 1, Events: events,
		Sources: map[string]spi.SourceDriver{"src": &fake.Gen{Splits: 1, Rows: -1, Keys: 3}}, Sinks: map[string]spi.SinkDriver{"out": table}})
	if err != nil {
		t.Fatal(err)
	}
	<-events.ready
	a.Start()
	<-entered
	now, cancel := context.WithCancel(t.Context())
	cancel()
	if err := a.Stop(now); !errors.Is(err, context.Canceled) {
		t.Fatalf("Stop = %v while user code runs", err)
	}
	close(leave)
	if err := a.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	if n := writes.Load(); n > 0 {
		t.Errorf("the sink was given rows %d times after the stop", n)
	}
	if n := events.failed.Load(); n > 0 {
		t.Errorf("%d failures were told", n)
	}
}
