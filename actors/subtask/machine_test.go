package subtask_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/actors/internal/fake"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// bench holds one machine and writes down what it wants done.
type bench struct {
	t     *testing.T
	m     *subtask.Machine
	store *fake.Store
	seq   []uint64 // last item per input
	now   int64
	said  []string // effects since the last look
	acks  []dataflow.Part
	write func() // the write in progress
	done  []func()
	given map[int]int64 // rows of credit by input

	passage subtask.HandoverReport
}

func (b *bench) say(format string, args ...any) {
	b.said = append(b.said, fmt.Sprintf(format, args...))
}

func (b *bench) Send(out int, it channel.Item) {
	switch it.Kind {
	case channel.Rows:
		b.say("%d: %d rows", out, it.Batch.Len())
	case channel.Watermark:
		b.say("%d: watermark %d", out, it.Time)
	case channel.Barrier:
		b.say("%d: barrier %d", out, it.Epoch)
	case channel.Idle:
		b.say("%d: source %d idle at %d", out, it.Source, it.Time)
	case channel.Awake:
		b.say("%d: source %d awake", out, it.Source)
	default:
		b.say("%d: %s", out, it.Kind)
	}
}

func (b *bench) Grant(in int, c channel.Credit) { b.given[in] += c.Rows }

func (b *bench) Write(e dataflow.Epoch, seq int, frozen []spi.Frozen) {
	b.say("write %d.%d", e, seq)
	b.write = func() {
		_, err := b.store.WriteEpoch(context.Background(), e, seq, frozen)
		b.m.Written(err)
	}
}

func (b *bench) Acked(e dataflow.Epoch, p dataflow.Part, fresh []dataflow.FileRef) {
	b.say("ack %d files %d commits %d finished %v", e, len(p.Files), len(p.Commits), p.Finished)
	b.acks = append(b.acks, p)
}

func (b *bench) Cut(e dataflow.Epoch, p dataflow.Part) { b.say("cut %d files %d", e, len(p.Files)) }

func (b *bench) Passed(e dataflow.Epoch, p subtask.HandoverReport) {
	b.say("passed %d", e)
	b.passage = p
}

func (b *bench) CaughtUp() { b.say("caught up") }

func (b *bench) Declined(e dataflow.Epoch, err error) { b.say("decline %d: %v", e, err) }

func (b *bench) Ended(waits bool) {
	if !waits {
		b.say("ended")
	}
}

func (b *bench) WakeAt(us int64) { b.say("wake at %d", us) }

func (b *bench) Prepared(op int, e dataflow.Epoch, p spi.Prepared, err error) {
	b.done = append(b.done, func() { b.m.Prepared(op, e, p, err) })
}

func (b *bench) Call(op int, call func(context.Context), back func()) {
	b.done = append(b.done, func() { call(b.t.Context()); b.m.Returned(op, back) })
}

func (b *bench) Count(int, string, int64) {}

// newBench makes a machine of one runner with n inputs and one output channel.
func newBench(t *testing.T, n int, r spi.Runner, tune func(*subtask.Config)) *bench {
	world := &fake.World{}
	b := &bench{t: t, seq: make([]uint64, n), now: 1_000_000, store: world.Open(dataflow.KeyGroups{To: 8}, nil), given: map[int]int64{}}
	cfg := subtask.Config{
		Subtask: dataflow.SubtaskID{Chain: "op"}, Attempt: 1, Groups: dataflow.KeyGroups{To: 8}, KeyGroups: 8, Store: b.store, Effects: b, Sources: n,
		Ops:  []subtask.Op{{Name: "op", Parallelism: 1, Parent: -1, Outs: 1, Runner: r, Watermark: dataflow.MinTime}},
		Outs: []subtask.Out{{Exchange: dataflow.Rebalance, Channels: []dataflow.ChannelID{{Edge: 1}}}},
	}
	for i := range n {
		cfg.Ins = append(cfg.Ins, subtask.In{Channel: dataflow.ChannelID{From: i}, From: fmt.Sprint("in/", i), Ear: ear(n, i)})
	}
	if tune != nil {
		tune(&cfg)
	}
	var err error
	if b.m, err = subtask.New(cfg); err != nil {
		t.Fatal(err)
	}
	b.m.Start()
	return b
}

// give delivers an item on input in.
func (b *bench) give(in int, it channel.Item) {
	b.seq[in]++
	it.Seq, it.Attempt = b.seq[in], 1
	b.m.Receive(in, it)
}

func rows(times ...int64) channel.Item {
	r := fake.NewBatch[fake.Row](len(times))
	for i, t := range times {
		r.Push(fake.Row{Key: uint64(i % 3), Val: 1}, t)
	}
	r.Head().Watermark = dataflow.MinTime
	return channel.Item{Kind: channel.Rows, Batch: r}
}

func mark(t int64) channel.Item { return channel.Item{Kind: channel.Watermark, Time: t} }

func barrier(e dataflow.Epoch) channel.Item { return channel.Item{Kind: channel.Barrier, Epoch: e} }

// turn runs one turn after us microseconds, of at most steps pieces, and compares
// what the machine did.
func (b *bench) turn(us int64, steps int, want ...string) {
	b.t.Helper()
	b.now += us
	b.m.Turn(b.now, func() bool { steps--; return steps > 0 })
	b.expect(want...)
}

func (b *bench) expect(want ...string) {
	b.t.Helper()
	if !slices.Equal(b.said, want) {
		b.t.Fatalf("it did %q, want %q", b.said, want)
	}
	b.said = nil
}

// Rows leave when nothing else is to be done; a watermark leaves with them, or at
// once if the receiver waits for it, or 5 ms after the one before.
func TestHold(t *testing.T) {
	b := newBench(t, 1, &fake.Each{F: pass}, nil)
	b.give(0, rows(10, 20))
	b.turn(0, 9, "0: 2 rows")
	b.give(0, mark(15))
	b.turn(0, 9, "0: watermark 15") // the first is due
	b.give(0, mark(16))
	b.turn(1000, 9, fmt.Sprintf("wake at %d", b.now+5000))
	b.give(0, mark(17))
	b.turn(4000, 9, "0: watermark 17")
	b.m.Credit(0, channel.Credit{Timer: 20})
	b.give(0, mark(19))
	b.turn(1, 9, fmt.Sprintf("wake at %d", b.now+5000))
	b.give(0, mark(20))
	b.turn(1, 9, "0: watermark 20")
	b.give(0, rows(30))
	b.give(0, mark(21))
	b.turn(1, 9, "0: 1 rows") // carries 21
	b.turn(9000, 9)
}

// ear hears of the given sources.
func ear(n int, sources ...int) dataflow.Ear {
	e := make(dataflow.Ear, n)
	for _, s := range sources {
		e[s] = true
	}
	return e
}

func idle(source int, at int64) channel.Item {
	return channel.Item{Kind: channel.Idle, Source: source, Time: at}
}

// What fires at the end of the input fires otherwise than what is due before it, so the last watermark
// is sent although the end follows in the same turn.
func TestEndHidesNoWatermark(t *testing.T) {
	b := newBench(t, 1, &fake.Counter{}, nil)
	b.turn(0, 99)
	for _, it := range []channel.Item{mark(50), mark(dataflow.MaxTime), {Kind: channel.End}} {
		b.give(0, it)
	}
	b.m.Turn(b.now, func() bool { return true })
	b.said = slices.DeleteFunc(b.said, func(s string) bool { return !strings.HasPrefix(s, "0: ") })
	b.expect("0: watermark 50", fmt.Sprint("0: watermark ", int64(dataflow.MaxTime)), "0: end")
}

// An idle input holds nothing back, and the end of time comes with the last end only.
// When all is idle, time goes to the highest watermark: at once where all is heard,
// elsewhere it is for those behind to say.
func TestWatermark(t *testing.T) {
	for _, alike := range []bool{false, true} {
		b := newBench(t, 3, &fake.Each{F: pass}, func(c *subtask.Config) { c.Alike = alike })
		next := func(in int, it channel.Item, want ...string) {
			t.Helper()
			b.give(in, it)
			b.turn(10_000, 9, want...)
		}
		next(0, mark(10))
		next(1, mark(20))
		next(2, mark(5), "0: watermark 5")
		if by := b.m.Stats().HeldBy; by != "in/2" {
			t.Errorf("time is held back by %q, want in/2", by)
		}
		next(1, idle(1, 25), "0: source 1 idle at 25")
		next(2, idle(2, 5), "0: watermark 10", "0: source 2 idle at 5")
		reached := int64(10)
		if alike {
			reached = 25
			next(0, idle(0, 10), "0: watermark 25", "0: source 0 idle at 10")
		} else {
			next(0, idle(0, 10), "0: source 0 idle at 10")
		}
		next(2, channel.Item{Kind: channel.Awake, Source: 2}, "0: source 2 awake")
		next(2, mark(6)) // behind: time does not go back
		next(2, mark(reached+5), fmt.Sprintf("0: watermark %d", reached+5))
		next(2, mark(dataflow.MaxTime))
		next(2, channel.Item{Kind: channel.End}, fmt.Sprintf("0: source 2 idle at %d", dataflow.MinTime)) // the others are
		next(1, mark(50))
		next(1, channel.Item{Kind: channel.Awake, Source: 1}, "0: watermark 50", "0: source 1 awake")
		next(1, channel.Item{Kind: channel.End}, fmt.Sprintf("0: source 1 idle at %d", dataflow.MinTime))
		next(0, channel.Item{Kind: channel.End}, "0: watermark 9223372036854775807", "0: end", "ended")
	}
}

// A source is idle when all inputs that hear of it say so alike: what wakes it comes
// over one of them first, and rows are under way on the others.
func TestIdleOverTwoInputs(t *testing.T) {
	b := newBench(t, 2, &fake.Each{F: pass}, func(c *subtask.Config) {
		c.Sources, c.Alike, c.Ins[0].Ear, c.Ins[1].Ear = 1, true, ear(1, 0), ear(1, 0)
	})
	b.give(0, mark(10))
	b.give(1, mark(10))
	b.turn(10_000, 9, "0: watermark 10")
	b.give(0, idle(0, 15))
	b.turn(10_000, 9)
	b.give(1, idle(0, 15))
	b.turn(10_000, 9, "0: watermark 15", "0: source 0 idle at 15")
	b.give(0, mark(30))
	b.give(0, idle(0, 30)) // it was awake between
	b.turn(10_000, 9, "0: source 0 awake")
	b.give(1, rows(20)) // not late
	b.give(1, idle(0, 30))
	b.turn(10_000, 9, "0: 1 rows", "0: source 0 idle at 30") // the rows carry watermark 30
}

// A barrier passes between two timers: the part holds the watermark before, and
// the timers that are left fire after it.
func TestBarrierBetweenTimers(t *testing.T) {
	// One row of room: every call of Advance fires one timer.
	b := newBench(t, 1, &fake.Counter{Every: 100}, func(c *subtask.Config) { c.Window = channel.Window{Rows: 1, Bytes: 1 << 20} })
	b.give(0, rows(10, 11, 12)) // keys 0, 1, 2
	b.turn(0, 9)
	b.give(0, mark(100))
	b.turn(0, 9, "0: 1 rows")
	b.give(0, barrier(1))
	b.turn(0, 9, "0: barrier 1", "write 1.0")
	b.write()
	b.expect("ack 1 files 1 commits 0 finished false")
	st := b.acks[0].Operators["op"]
	if st.Watermark != dataflow.MinTime || st.Target != 100 {
		t.Errorf("the part holds watermark %d and target %d, want that before and 100", st.Watermark, st.Target)
	}
	b.m.Credit(0, channel.Credit{Rows: 5, Bytes: 1000, Timer: dataflow.MaxTime})
	b.turn(0, 9, "0: 2 rows")
}

// A machine that was restored between two timers fires those that are left before
// the first row: one that is late must not be taken for one in time, after what it
// belongs to was emitted.
func TestRestoredBetweenTimers(t *testing.T) {
	r := &late{}
	b := newBench(t, 1, r, func(c *subtask.Config) { c.Ops[0].Watermark, c.Ops[0].Target = 50, 100 })
	b.give(0, rows(70))
	b.give(0, mark(100))
	b.turn(0, 9)
	if want := []string{"advance 100", "rows at 100"}; !slices.Equal(r.calls, want) {
		t.Errorf("calls %q, want %q", r.calls, want)
	}
}

// late notes the order of its calls.
type late struct {
	fake.Counter
	h     spi.Host
	calls []string
}

func (l *late) Open(h spi.Host, extra []byte) error { l.h = h; return l.Counter.Open(h, extra) }

func (l *late) Advance(wm int64, budget int) (bool, error) {
	l.calls = append(l.calls, fmt.Sprint("advance ", wm))
	return l.Counter.Advance(wm, budget)
}

func (l *late) Step(p int, in spi.Batch, from int) (int, error) {
	l.calls = append(l.calls, fmt.Sprint("rows at ", l.h.Watermark()))
	return l.Counter.Step(p, in, from)
}

// A barrier that finds a freeze open declines its epoch; what the declined and the
// aborted ones made rides in the next part.
func TestDecline(t *testing.T) {
	b := newBench(t, 1, &fake.Counter{}, nil)
	b.give(0, rows(1))
	b.give(0, barrier(1))
	b.turn(0, 9, "0: 1 rows", "0: barrier 1", "write 1.0")
	b.m.Abort(1)
	b.give(0, rows(2))
	b.give(0, barrier(2))
	b.turn(0, 9, "decline 2: the part of an earlier epoch is still being made: epoch 1", "0: 1 rows")
	b.write()
	b.expect()
	b.give(0, barrier(3))
	b.turn(0, 9, "0: barrier 3", "write 3.0")
	b.write()
	b.expect("ack 3 files 2 commits 0 finished false")
	b.m.Trigger(3) // late
	b.turn(0, 9)
}

// State above half the budget leaves memory without a barrier, numbered before the
// file of the next one; a barrier waits for it.
func TestSpill(t *testing.T) {
	b := newBench(t, 1, &fake.Counter{}, func(c *subtask.Config) { c.MemoryBudget = 300; c.LastEpoch = 6 })
	b.give(0, rows(1, 2, 3)) // 3 keys of 64 bytes
	b.turn(0, 9, "write 7.0", "0: 3 rows")
	b.give(0, barrier(7))
	b.turn(0, 9)
	b.write()
	b.turn(0, 9, "0: barrier 7", "ack 7 files 1 commits 0 finished false")
}

// A turn evicts what the rows before it brought, and hardly more.
func TestEvictsLittleAtATime(t *testing.T) {
	r := &full{total: 1 << 30}
	b := newBench(t, 1, r, func(c *subtask.Config) { c.MemoryBudget = 1 << 30 })
	b.turn(0, 9)
	r.total += 100_000
	b.turn(0, 9)
	if want := int64(100_000 + 1<<20); r.evicted != want {
		t.Errorf("%d bytes were to be evicted, want %d", r.evicted, want)
	}
}

// full holds clean rows.
type full struct {
	fake.Counter
	total, evicted int64
}

func (f *full) Memory() (total, dirty int64) { return f.total, 0 }

func (f *full) Evict(n int64) int64 {
	f.evicted += n
	f.total -= n
	return n
}

// One call that emits without end is an error that names the operator, as is what
// a runner or its panic says.
func TestOverflow(t *testing.T) {
	b := newBench(t, 1, &fake.Each{F: func(r fake.Row, at int64, emit func(fake.Row, int64)) {
		for i := range 100_000 {
			emit(r, at+int64(i))
		}
	}}, func(c *subtask.Config) { c.Overflow = 1 << 20 })
	b.give(0, rows(1))
	b.now++
	b.m.Turn(b.now, func() bool { return true })
	op, err := b.m.Err()
	if op != "op" || err == nil || !strings.Contains(err.Error(), "emitted more rows than fit") {
		t.Errorf("the machine died of %q: %v", op, err)
	}
}

// A lost item kills the subtask.
func TestLostItem(t *testing.T) {
	b := newBench(t, 1, &fake.Each{F: pass}, nil)
	b.seq[0]++
	b.give(0, mark(1))
	_, err := b.m.Err()
	var gap *channel.GapError
	if !errors.As(err, &gap) {
		t.Errorf("the machine died of %v, want a gap", err)
	}
}

// Rows of a channel that delivered its barrier wait; those before a barrier come
// first, and barriers before rows of other channels.
func TestAlignment(t *testing.T) {
	b := newBench(t, 2, &fake.Counter{}, nil)
	b.give(0, barrier(1))
	b.give(0, rows(5, 6))
	b.give(1, rows(1))
	b.turn(0, 9, "0: 1 rows")
	b.give(1, barrier(1))
	b.turn(0, 9, "0: barrier 1", "write 1.0", "0: 2 rows")
	b.write()
	b.expect("ack 1 files 1 commits 0 finished false")
	if n := b.acks[0].Files[0].Rows; n != 1 {
		t.Errorf("the part holds %d keys, want the 1 before the barrier", n)
	}
}

// The word of a complete epoch comes with the next barrier, if that is faster: an
// ack never repeats what a complete manifest holds.
func TestCompleteWithBarrier(t *testing.T) {
	table := &fake.Table{}
	w, _ := table.OpenWriter(context.Background(), spi.Env{}, nil)
	if err := w.Start(context.Background()); err != nil {
		t.Fatal(err)
	}
	b := newBench(t, 1, nil, func(c *subtask.Config) {
		c.Outs = nil
		c.Ops[0].Runner, c.Ops[0].Writer = nil, w
	})
	cut := func(e, complete dataflow.Epoch, want string) {
		t.Helper()
		b.give(0, rows(int64(e)))
		b.give(0, channel.Item{Kind: channel.Barrier, Epoch: e, Complete: complete})
		b.turn(0, 9)
		b.done[len(b.done)-1]()
		b.expect(want)
	}
	cut(1, 0, "ack 1 files 0 commits 1 finished false")
	cut(2, 0, "ack 2 files 0 commits 2 finished false") // 1 was aborted, for all it knows
	cut(3, 2, "ack 3 files 0 commits 1 finished false")
	b.m.Complete(2)
	cut(4, 2, "ack 4 files 0 commits 2 finished false")
}

// A source that was restored at its end sends its end again, and its parts keep
// the positions: none is cut before the end is told.
func TestRestoredFinished(t *testing.T) {
	at := []dataflow.SplitState{{Split: "a", Position: []byte("9")}}
	b := newBench(t, 0, nil, func(c *subtask.Config) {
		c.Finished = true
		c.Ops[0].Runner, c.Ops[0].Source = nil, &fake.Stamper{}
		c.Ops[0].Splits, c.Ops[0].Marks = at, map[string]int64{"a": 77}
	})
	b.m.Trigger(1)
	b.turn(0, 9, "0: watermark 9223372036854775807", "0: end", "ended", "ack 1 files 0 commits 0 finished true")
	st := b.acks[0].Operators["op"]
	marks, err := subtask.ParseMarks(st.Extra)
	if len(st.Splits) != 1 || string(st.Splits[0].Position) != "9" || marks["a"] != 77 || err != nil {
		t.Errorf("the part holds %+v and marks %v (%v)", st.Splits, marks, err)
	}
}

// A barrier may come before the first row: what was restored of the watermarks of splits
// is in its part.
func TestMarksBeforeTheFirstRow(t *testing.T) {
	r, err := (&fake.Gen{Splits: 2, Rows: -1, Keys: 3}).Open(t.Context(), spi.Env{Parallelism: 1}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	b := newBench(t, 0, nil, func(c *subtask.Config) {
		c.Ops[0].Runner, c.Ops[0].Source, c.Ops[0].Reader = nil, &fake.Stamper{}, r
		c.Ops[0].Marks = map[string]int64{"split-0": 70, "split-1": 80}
	})
	b.m.Trigger(1)
	b.turn(0, 1, "0: barrier 1", "ack 1 files 0 commits 0 finished false")
	marks, err := subtask.ParseMarks(b.acks[0].Operators["op"].Extra)
	if marks["split-0"] != 70 || marks["split-1"] != 80 || err != nil {
		t.Errorf("the part holds the marks %v (%v)", marks, err)
	}
}

// A transactor gives rows by threes.
type transactor struct {
	spi.Reader
	rows, there int
}

func (r *transactor) Poll(b spi.Batch, most int, bad *[]spi.Rejected) (split, n int, err error) {
	if most = min(most, 3-r.rows%3, r.there-r.rows); most > 0 {
		split, n, err = r.Reader.Poll(b, most, bad)
	}
	r.rows += n
	return split, n, err
}

func (r *transactor) Within() bool { return r.rows%3 > 0 }

// A barrier waits until the last row of a transaction was read, also where that is still to come, and for no other.
func TestBarrierBehindTransaction(t *testing.T) {
	inner, err := (&fake.Gen{Splits: 1, Rows: -1, Keys: 3}).Open(t.Context(), spi.Env{Parallelism: 1}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	r := &transactor{Reader: inner, there: 4}
	b := newBench(t, 0, nil, func(c *subtask.Config) {
		c.Ops[0].Runner, c.Ops[0].Source, c.Ops[0].Reader, c.BatchRows = nil, &fake.Stamper{}, r, 4
	})
	b.m.Turn(b.now, func() bool { return true })
	b.m.Trigger(1)
	b.m.Turn(b.now, func() bool { return true })
	if len(b.acks) != 0 || r.rows != 4 {
		t.Fatalf("a barrier came within a transaction, behind %d rows: %q", r.rows, b.said)
	}
	r.there = 100
	b.m.Wake()
	b.m.Turn(b.now, func() bool { return len(b.acks) == 0 })
	if len(b.acks) != 1 || r.rows != 6 {
		t.Errorf("%d barriers behind %d rows, want one behind 6: %q", len(b.acks), r.rows, b.said)
	}
}

// A part says how long its epoch kept the subtask from its rows: from the barrier to
// its being passed on, and while what was frozen is let go of. Waiting for the file is
// not in it.
func TestHeldIsMeasured(t *testing.T) {
	var clock int64
	b := newBench(t, 1, &fake.Counter{}, func(c *subtask.Config) {
		c.Monotonic = func() int64 { clock += 100; return clock } // every look costs 100 ns
		c.Window = channel.Window{Rows: 256, Bytes: channel.Initial().Bytes}
	})
	b.give(0, rows(10, 20))
	b.give(0, barrier(1))
	b.now += 10
	b.m.Turn(b.now, func() bool { return true })
	if b.write == nil || len(b.acks) != 0 {
		t.Fatalf("nothing is being written: %q", b.said)
	}
	clock += 1e9 // the disk is slow
	b.write()
	if len(b.acks) != 1 || b.acks[0].HeldNanos != 600 {
		t.Errorf("acks %+v, want one that was held for 600 ns", b.acks)
	}
}

// What the last epoch leaves is told when its state is written, also where the order is late, and of no other epoch.
func TestCutOfTheLastEpoch(t *testing.T) {
	b := newBench(t, 1, &fake.Counter{}, nil)
	for _, e := range []dataflow.Epoch{1, 2} {
		b.give(0, rows(1))
		b.give(0, barrier(e))
		b.turn(1, 9, "0: 1 rows", fmt.Sprint("0: barrier ", e), fmt.Sprintf("write %d.0", e))
		b.m.Leave(2)
		b.expect()
		b.write()
		if e == 1 {
			b.expect("ack 1 files 1 commits 0 finished false")
		}
	}
	b.expect("cut 2 files 2", "ack 2 files 2 commits 0 finished false")
}

func TestRebalanceAlternatesPartialBatches(t *testing.T) {
	b := newBench(t, 1, &fake.Each{F: pass}, func(cfg *subtask.Config) {
		cfg.Outs[0].Channels = []dataflow.ChannelID{{Edge: 1}, {Edge: 1, To: 1}, {Edge: 1, To: 2}}
	})
	for i := range 7 {
		b.give(0, rows(10, 20))
		b.turn(0, 9, fmt.Sprintf("%d: 2 rows", i%3))
	}
}

// A full disk only costs the checkpoint. Without its folder, the subtask could never take one again.
func TestFailedStateWrite(t *testing.T) {
	for cause, fails := range map[error]bool{syscall.ENOSPC: false, syscall.ENOENT: true, syscall.EACCES: true} {
		b := newBench(t, 1, &fake.Counter{}, nil)
		b.give(0, rows(1))
		b.give(0, barrier(1))
		b.turn(1, 9, "0: 1 rows", "0: barrier 1", "write 1.0")
		b.m.Written(&fs.PathError{Op: "open", Path: "files/tmp-1", Err: cause})
		_, err := b.m.Err()
		declined := len(b.said) == 1 && strings.HasPrefix(b.said[0], "decline 1")
		if errors.Is(err, cause) != fails || declined == fails {
			t.Errorf("%v: the subtask has the error %v, and said %q", cause, err, b.said)
		}
	}
}
