package subtask_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"sort"
	"testing"
	"time"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/actors/internal/fake"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// A timedWorld runs a job in simulated time. Each subtask has a processor of its own, and the job's functions
// call spend to take time.
type timedWorld struct {
	t         *testing.T
	unbounded bool          // the negative control: subtasks have no clock
	latency   time.Duration // of a channel
	trickle   time.Duration // until then, sources have one row a second; afterwards they have a backlog
	rows      int64         // after which a source has no more for now; 0: it never runs out
	callTime  time.Duration // that the one server of all calls takes for each
	callDelay time.Duration // that each answer takes besides, however many calls there are
	sinkTime  time.Duration // for which a sink is full after each row; 0: it is never full

	now      time.Duration // during a turn, the time of that subtask
	events   []timedEvent  // by time
	subtasks []*timedSubtask
	server   time.Duration // when it has answered all calls
	epoch    dataflow.Epoch
	parts    []dataflow.Part
	written  int64 // rows that sinks took
	prepared int64 // those of them that came before the last barrier
}

type timedEvent struct {
	at time.Duration
	to *timedSubtask
	do func() // nil: a turn
}

// A timedSubtask is the effects, the reader and the writer of one machine.
type timedSubtask struct {
	subtask.Effects // those that no test causes
	w               *timedWorld
	id              dataflow.SubtaskID
	m               *subtask.Machine
	store           *fake.Store
	ins, outs       []timedEnd
	free            time.Duration // when its last turn ended
	posted          bool          // a turn is among the events
	wakeAt          time.Duration
}

type timedEnd struct {
	s *timedSubtask
	i int
}

// turnCost is the time that a turn takes apart from the job's functions.
const turnCost = 20 * time.Microsecond

func (w *timedWorld) spend(d time.Duration) { w.now += d }

// start builds the job behind a source of the numbers from 0, and before a sink.
func (w *timedWorld) start(sources, parallelism int, build func(stream.Stream[int64]) stream.Stream[int64]) {
	job, err := stream.Build(nil, func(g *stream.Graph) error {
		rows := stream.Read(g, "rows", gen.Sequence(1<<40, func(i int64) int64 { return i }), stream.EventTime(time.UnixMilli, 0))
		stream.Write(build(rows.Parallelism(sources)), "out", stream.Sink{Kind: "out"})
		return nil
	})
	w.check(err)
	plan, err := dataflow.MakePlan(job.Graph(), parallelism, 128)
	w.check(err)
	byID := map[dataflow.SubtaskID]*timedSubtask{}
	for _, id := range plan.Subtasks() {
		byID[id] = &timedSubtask{w: w, id: id, store: new(fake.World).Open(plan.Groups(id), nil)}
		w.subtasks = append(w.subtasks, byID[id])
	}
	for _, s := range w.subtasks {
		for _, ch := range plan.Inputs(s.id) {
			from := byID[dataflow.SubtaskID{Chain: plan.Edges[ch.Edge].From, Index: ch.From}]
			s.ins = append(s.ins, timedEnd{from, slices.Index(plan.Outputs(from.id), ch)})
		}
		for _, ch := range plan.Outputs(s.id) {
			to := byID[dataflow.SubtaskID{Chain: plan.Edges[ch.Edge].To, Index: ch.To}]
			s.outs = append(s.outs, timedEnd{to, slices.Index(plan.Inputs(to.id), ch)})
		}
		s.open(job, &plan)
		s.after(0, s.m.Start)
	}
}

func (w *timedWorld) check(err error) {
	if w.t.Helper(); err != nil {
		w.t.Fatal(err)
	}
}

func (s *timedSubtask) open(job spi.Job, plan *dataflow.Plan) {
	cfg, err := subtask.Restore(plan, s.id, nil)
	s.w.check(err)
	cfg.Attempt, cfg.Store, cfg.Effects = 1, s.store, s
	if !s.w.unbounded {
		cfg.Monotonic = func() int64 { return int64(s.w.now) }
	}
	for i := range cfg.Ops {
		op := &cfg.Ops[i]
		switch plan.Graph.Operator(op.Name).Kind {
		case dataflow.KindSource:
			op.Source, err = job.NewSource(op.Name)
			op.Reader = &timedReader{s: s, rows: op.Source}
		case dataflow.KindSink:
			op.Writer = &timedWriter{s: s}
		default:
			op.Runner, err = job.NewRunner(op.Name)
			op.State = statesIn(s.w.t, job.States(op.Name))
		}
		s.w.check(err)
	}
	for i := range cfg.Outs {
		if out := &cfg.Outs[i]; out.Exchange == dataflow.Hash {
			out.Router, err = job.NewRouter(plan.Edges[out.Edge].Edge)
			s.w.check(err)
		}
	}
	s.m, err = subtask.New(cfg)
	s.w.check(err)
}

// after delivers mail, or a turn if do is nil.
func (s *timedSubtask) after(d time.Duration, do func()) {
	w := s.w
	i := sort.Search(len(w.events), func(i int) bool { return w.events[i].at > w.now+d })
	w.events = slices.Insert(w.events, i, timedEvent{w.now + d, s, do})
}

// run lets time pass until done, which may be nil, or for at most d.
func (w *timedWorld) run(d time.Duration, done func() bool) {
	for end := w.now + d; done == nil || !done(); {
		if len(w.events) == 0 || w.events[0].at > end {
			w.now = end
			return
		}
		e := w.events[0]
		w.events = w.events[1:]
		s := e.to
		w.now = max(e.at, s.free)
		wakeAt := true
		if e.do != nil {
			e.do()
		} else {
			s.posted = false
			wakeAt = s.turn()
		}
		if wakeAt && !s.posted {
			s.posted = true
			s.after(0, nil)
		}
	}
}

func (s *timedSubtask) turn() (wakeAt bool) {
	w, began := s.w, s.w.now
	status := s.m.Turn(began.Microseconds(), func() bool {
		w.spend(time.Microsecond)
		return w.now-began < time.Millisecond
	})
	w.spend(turnCost)
	s.free = w.now
	s.m.Measure(int64(w.now - began))
	_, err := s.m.Err()
	w.check(err)
	return status == subtask.More
}

// checkpoint triggers an epoch, and returns how long it took, or patience if it is not complete by then.
func (w *timedWorld) checkpoint(patience time.Duration) time.Duration {
	began, epoch := w.now, w.epoch+1
	w.epoch, w.parts, w.prepared = epoch, nil, 0
	for _, s := range w.subtasks {
		s.after(0, func() { s.m.Trigger(epoch) })
	}
	w.run(patience, func() bool { return len(w.parts) == len(w.subtasks) })
	return w.now - began
}

// positions returns the rows that the last checkpoint counts as read, and those of them that are in calls.
func (w *timedWorld) positions() (read, loose int64) {
	for _, p := range w.parts {
		for st := range maps.Values(p.Operators) {
			loose += int64(len(st.Loose))
			for _, split := range st.Splits {
				read += int64(binary.BigEndian.Uint64(split.Position))
			}
		}
	}
	return read, loose
}

func (s *timedSubtask) Send(out int, it channel.Item) {
	to := s.outs[out]
	to.s.after(s.w.latency, func() { to.s.m.Receive(to.i, it) })
}

func (s *timedSubtask) Grant(in int, c channel.Credit) {
	to := s.ins[in]
	to.s.after(s.w.latency, func() { to.s.m.Credit(to.i, c) })
}

func (s *timedSubtask) Write(e dataflow.Epoch, seq int, frozen []spi.Frozen) {
	s.after(0, func() {
		_, err := s.store.WriteEpoch(context.Background(), e, seq, frozen)
		s.m.Written(err)
	})
}

func (s *timedSubtask) Acked(_ dataflow.Epoch, p dataflow.Part, _ []dataflow.FileRef) {
	s.w.parts = append(s.w.parts, p)
}

func (s *timedSubtask) WakeAt(us int64) {
	if at := time.Duration(us) * time.Microsecond; s.wakeAt <= s.w.now || at < s.wakeAt {
		s.wakeAt = at
		s.after(max(0, at-s.w.now), s.m.Wake)
	}
}

func (s *timedSubtask) Prepared(op int, e dataflow.Epoch, p spi.Prepared, err error) {
	s.after(0, func() { s.m.Prepared(op, e, p, err) })
}

func (s *timedSubtask) Call(op int, call func(context.Context), back func()) {
	w := s.w
	call(context.Background())
	w.server = max(w.server, w.now) + w.callTime
	s.after(w.server-w.now+w.callDelay, func() { s.m.Returned(op, back) })
}

func (s *timedSubtask) Count(int, string, int64) {}

type timedReader struct {
	spi.Reader // methods that no test causes
	s          *timedSubtask
	rows       spi.SourceRunner
	at         int64
}

func (r *timedReader) Splits() ([]string, int) { return []string{fmt.Sprint(r.s.id)}, 1 }
func (r *timedReader) Ended() bool             { return false }
func (r *timedReader) Lag() int64              { return -1 }

func (r *timedReader) Poll(b spi.Batch, most int, _ *[]spi.Rejected) (split, n int, err error) {
	if w := r.s.w; w.now < w.trickle {
		most = min(most, int(w.now/time.Second)-int(r.at))
	}
	if w := r.s.w; w.rows > 0 {
		most = min(most, int(w.rows-r.at))
	}
	if most == 0 {
		return 0, 0, nil
	}
	err = r.rows.Generate(b, 0, 1, r.at, most)
	r.at += int64(most)
	return 0, most, err
}

func (r *timedReader) Snapshot() []dataflow.SplitState {
	return []dataflow.SplitState{{Split: fmt.Sprint(r.s.id), Position: binary.BigEndian.AppendUint64(nil, uint64(r.at))}}
}

type timedWriter struct {
	spi.Writer // methods that no test causes
	s          *timedSubtask
	rows       int64
	fullUntil  time.Duration
}

func (t *timedWriter) Write(b spi.Batch, from int) (int, error) {
	w, n := t.s.w, b.Len()-from
	if w.now < t.fullUntil {
		return 0, nil
	}
	if w.sinkTime > 0 {
		n, t.fullUntil = 1, w.now+w.sinkTime
		t.s.after(w.sinkTime, t.s.m.Wake)
	}
	t.rows, w.written = t.rows+int64(n), w.written+int64(n)
	return n, nil
}

func (t *timedWriter) Prepare(_ dataflow.Epoch, _ bool, done func(spi.Prepared, error)) {
	t.s.w.prepared += t.rows
	done(spi.Prepared{}, nil)
}
