package subtask_test

import (
	"context"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/actors/internal/fake"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream"
)

type numbers = stream.Stream[int64]

const (
	slowRow = 100 * time.Millisecond
	fastRow = 10 * time.Microsecond

	// checkpointGoal leaves time for the two checkpoints of a rescale within 5 s.
	checkpointGoal = 2500 * time.Millisecond
)

// costing adds an operator that takes cost for each row.
func (w *timedWorld) costing(s numbers, name string, cost func(int64) time.Duration) numbers {
	return stream.Map(s, name, func(i int64) int64 {
		w.spend(cost(i))
		return i
	})
}

func (w *timedWorld) slow(s numbers) numbers {
	return w.costing(s, "slow", func(int64) time.Duration { return slowRow })
}

type relay struct{}

func (*relay) Receive(ctx stream.Context[int64], i int64) { ctx.Emit(i) }

// keyed sends rows through a KeyBy with so many keys.
func keyed(s numbers, name string, keys int64) numbers {
	return stream.Actors(stream.KeyBy(s, func(i int64) int64 { return i % keys }), name, func() *relay { return &relay{} })
}

func called(s numbers) numbers {
	before := stream.Map(s, "before", func(i int64) int64 { return i })
	return stream.Call(before, "call", func(_ context.Context, i int64) (int64, error) { return i, nil })
}

func fivefold(s numbers) numbers {
	return stream.FlatMap(s, "five", func(i int64) iter.Seq[int64] { return slices.Values([]int64{i, i, i, i, i}) })
}

// Behind 10 rows a second, every checkpoint from the first row on is quick, and it counts exactly the rows that
// came before its barrier as read. Without the bound, the same jobs miss the goal.
func TestCheckpointBehindSlowOperator(t *testing.T) {
	for _, tt := range []struct {
		name              string
		world             timedWorld
		sources, parallel int
		factor            int64 // rows written for each row read; 0: that varies
		build             func(w *timedWorld, s numbers) numbers
	}{
		{"chained to the source", timedWorld{}, 1, 1, 1, (*timedWorld).slow},
		{"behind a KeyBy", timedWorld{}, 2, 2, 1, func(w *timedWorld, s numbers) numbers { return w.slow(keyed(s, "a", 1000)) }},
		{"behind two exchanges", timedWorld{}, 2, 2, 1, func(w *timedWorld, s numbers) numbers { return w.slow(stream.Rebalance(keyed(s, "a", 1000))) }},
		{"across a network", timedWorld{latency: 20 * time.Millisecond}, 2, 2, 1, func(w *timedWorld, s numbers) numbers { return w.slow(keyed(keyed(s, "a", 1000), "b", 999)) }},
		{"many senders", timedWorld{}, 16, 1, 1, func(w *timedWorld, s numbers) numbers { return w.slow(keyed(s, "a", 1000)) }},
		{"a slow call", timedWorld{callTime: slowRow}, 1, 1, 1, func(_ *timedWorld, s numbers) numbers { return called(s) }},
		{"a slow call behind exchanges", timedWorld{callTime: slowRow}, 1, 1, 1, func(_ *timedWorld, s numbers) numbers { return called(keyed(keyed(s, "a", 9), "b", 9)) }},
		{"calls that take 20 s each", timedWorld{callDelay: 20 * time.Second}, 1, 1, 1, func(_ *timedWorld, s numbers) numbers { return called(s) }},
		{"such calls behind exchanges", timedWorld{callDelay: 20 * time.Second}, 2, 2, 1, func(_ *timedWorld, s numbers) numbers { return called(keyed(keyed(s, "a", 9), "b", 9)) }},
		{"behind a fast call", timedWorld{callTime: time.Microsecond}, 1, 1, 1, func(w *timedWorld, s numbers) numbers { return w.slow(called(keyed(s, "a", 9))) }},
		{"behind a fast call and an exchange", timedWorld{callTime: time.Microsecond}, 1, 1, 1, func(w *timedWorld, s numbers) numbers { return w.slow(keyed(called(s), "a", 9)) }},
		{"a slow sink", timedWorld{sinkTime: slowRow}, 2, 2, 1, func(_ *timedWorld, s numbers) numbers { return keyed(s, "a", 1000) }},
		{"rows are multiplied", timedWorld{}, 1, 1, 5, func(w *timedWorld, s numbers) numbers { return w.slow(fivefold(s)) }},
		{"rows are multiplied before an exchange", timedWorld{}, 1, 1, 5, func(w *timedWorld, s numbers) numbers { return w.slow(keyed(fivefold(keyed(s, "a", 9)), "b", 9)) }},
		{"rows are filtered", timedWorld{}, 1, 1, 0, func(w *timedWorld, s numbers) numbers {
			return w.slow(keyed(stream.Filter(keyed(s, "a", 9), "few", func(i int64) bool { return i%10 == 0 }), "b", 9))
		}},
		{"one hot slow key", timedWorld{}, 2, 4, 1, func(w *timedWorld, s numbers) numbers {
			hot := stream.Map(s, "hot", func(i int64) int64 { return i * (i % 2) })
			return w.costing(keyed(hot, "a", 1000), "slow", func(i int64) time.Duration {
				if i == 0 {
					return slowRow
				}
				return fastRow
			})
		}},
		{"a backlog after a trickle", timedWorld{trickle: 5 * time.Minute}, 1, 1, 1, func(w *timedWorld, s numbers) numbers { return w.slow(keyed(keyed(s, "a", 9), "b", 9)) }},
		{"a backlog for a call after a trickle", timedWorld{trickle: 5 * time.Minute, callTime: slowRow}, 1, 1, 1, func(_ *timedWorld, s numbers) numbers { return called(keyed(keyed(s, "a", 9), "b", 9)) }},
		{"behind a window", timedWorld{}, 1, 1, 0, func(w *timedWorld, s numbers) numbers {
			byKey := stream.KeyBy(s, func(i int64) int64 { return i % 500 })
			sums := stream.Aggregate(byKey, "sums", stream.Tumbling(time.Millisecond), func(sum *int64, i int64) { *sum += i }, func(_ stream.Pane[int64], sum int64) int64 { return sum })
			return w.slow(stream.Map(sums, "results", func(c stream.Change[int64]) int64 { return c.Row }))
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			start := func(unbounded bool) *timedWorld {
				w := tt.world
				w.t, w.unbounded = t, unbounded
				w.start(tt.sources, tt.parallel, func(s numbers) numbers { return tt.build(&w, s) })
				w.run(w.trickle, nil)
				return &w
			}
			var took []time.Duration
			for _, first := range []time.Duration{time.Millisecond, 700 * time.Millisecond} {
				w := start(false)
				for _, pause := range []time.Duration{first, 0, time.Second, 5 * time.Second} {
					w.run(pause, nil)
					took = append(took, w.checkpoint(time.Minute).Round(time.Millisecond))
					if read, loose := w.positions(); tt.factor > 0 && (read-loose)*tt.factor != w.prepared {
						t.Fatalf("%d rows count as read, %d are in calls, and %d were written before the barrier", read, loose, w.prepared)
					}
				}
			}
			if t.Log(took); slices.Max(took) > checkpointGoal {
				t.Errorf("checkpoints took %v", took)
			}
			control := start(true)
			control.run(700*time.Millisecond, nil)
			if took := control.checkpoint(5 * time.Second); took < 5*time.Second {
				t.Errorf("negative control: without the bound, a checkpoint took only %v", took)
			}
		})
	}
}

// Rows that are queued to let barriers pass are bounded, and all of them are answered in the end.
func TestOverflowIsBounded(t *testing.T) {
	const senders, rows, capacity, overflow = 32, 100, 100, 1024
	w := &timedWorld{t: t, callTime: time.Second, rows: rows}
	w.start(senders, 1, func(s numbers) numbers { return called(keyed(s, "a", 9)) })
	var most int64
	for range 50 {
		w.run(time.Millisecond, nil)
		w.checkpoint(time.Hour)
		_, loose := w.positions()
		most = max(most, loose)
	}
	if most != capacity+overflow {
		t.Errorf("a checkpoint stored at most %d rows, want %d", most, capacity+overflow)
	}
	w.callTime = 0
	if w.run(time.Hour, func() bool { return w.written == senders*rows }); w.written != senders*rows {
		t.Errorf("%d of %d rows were written", w.written, senders*rows)
	}
}

// slowAlarm sets a timer for the next full second, which is slow and emits nothing.
type slowAlarm struct {
	w *timedWorld `state:"-"`
}

func (a *slowAlarm) Receive(ctx stream.Context[int64], _ int64) {
	ctx.SetTimer("ring", ctx.Time().Truncate(time.Second).Add(time.Second))
}

func (a *slowAlarm) OnTimer(stream.Context[int64], string, time.Time) { a.w.spend(slowRow) }

// A barrier passes between slow timers, of which a thousand are due at once.
func TestCheckpointBetweenSlowTimers(t *testing.T) {
	for _, unbounded := range []bool{false, true} {
		w := &timedWorld{t: t, unbounded: unbounded, rows: 1002}
		w.start(1, 1, func(s numbers) numbers {
			return stream.Actors(stream.KeyBy(s, func(i int64) int64 { return i }), "alarms", func() *slowAlarm { return &slowAlarm{w} })
		})
		w.run(time.Second, nil)
		if took := w.checkpoint(time.Minute); (took > checkpointGoal) != unbounded {
			t.Errorf("without the bound: %v, a checkpoint took %v", unbounded, took)
		}
	}
}

// rate returns the rows a second that sinks take during the next d.
func (w *timedWorld) rate(d time.Duration) float64 {
	before := w.written
	w.run(d, nil)
	return float64(w.written-before) / d.Seconds()
}

// When an operator turns slow, one checkpoint waits for the rows that were admitted while it was fast, and later
// ones are quick. When it turns fast again, so does the job.
func TestOperatorChangesSpeed(t *testing.T) {
	w, cost := &timedWorld{t: t, latency: time.Millisecond}, fastRow
	w.start(1, 1, func(s numbers) numbers {
		return w.costing(keyed(keyed(s, "a", 9), "b", 9), "varies", func(int64) time.Duration { return cost })
	})
	wantFast := func() {
		t.Helper()
		w.run(time.Second, nil)
		if rate, most := w.rate(500*time.Millisecond), 1/fastRow.Seconds(); rate < 0.9*most {
			t.Errorf("after a second it takes %.0f rows a second, want about %.0f", rate, most)
		}
	}
	wantFast()
	cost = slowRow
	admitted := 2 * 300 * time.Millisecond / fastRow // by two exchanges
	if took := w.checkpoint(2 * admitted * slowRow); took > admitted*slowRow {
		t.Fatalf("the first checkpoint took %v, longer than %d rows", took, admitted)
	}
	w.checkpoint(admitted * slowRow) // credit that was granted before is used up
	if took := w.checkpoint(time.Minute); took > checkpointGoal {
		t.Errorf("the third checkpoint took %v", took)
	}
	cost = fastRow
	wantFast()
}

// The bound leaves enough rows in flight to keep operators busy.
func TestBoundKeepsThroughput(t *testing.T) {
	perBatch := func(w *timedWorld, s numbers, cost time.Duration, uses ...stream.Use) numbers {
		return stream.ProcessMany(s, "batches", func(out stream.Emitter[int64], rows []int64) error {
			w.spend(cost)
			for _, i := range rows {
				out.Emit(i)
			}
			return nil
		}, uses...)
	}
	for _, tt := range []struct {
		name              string
		world             timedWorld
		sources, parallel int
		warm              time.Duration
		least             float64 // rows a second
		build             func(w *timedWorld, s numbers) numbers
	}{
		{"one sender and four slow receivers", timedWorld{}, 1, 4, time.Second, 20, func(w *timedWorld, s numbers) numbers { return w.slow(keyed(s, "a", 1000)) }},
		{"a second for a batch of any size", timedWorld{}, 1, 1, 30 * time.Second, 1000, func(w *timedWorld, s numbers) numbers { return perBatch(w, s, time.Second) }},
		{"a receiver without rows", timedWorld{}, 1, 2, time.Second, 20_000, func(w *timedWorld, s numbers) numbers {
			return keyed(perBatch(w, s, 10*time.Millisecond).Parallelism(1), "a", 1)
		}},
		{"a side output without rows", timedWorld{}, 1, 1, time.Second, 20_000, func(w *timedWorld, s numbers) numbers {
			tag := stream.NewTag[int64]("never")
			rows := perBatch(w, s, 10*time.Millisecond, tag)
			stream.Discard(stream.Rebalance(stream.Side(rows, tag)), "unused")
			return rows
		}},
		{"calls", timedWorld{callTime: time.Millisecond, latency: 20 * time.Millisecond}, 1, 1, time.Second, 950, func(_ *timedWorld, s numbers) numbers { return called(keyed(s, "a", 9)) }},
	} {
		w := &tt.world
		w.t = t
		w.start(tt.sources, tt.parallel, func(s numbers) numbers { return tt.build(w, s) })
		w.run(tt.warm, nil)
		if rate := w.rate(3 * time.Second); rate < tt.least {
			t.Errorf("%s: %.0f rows a second, want at least %.0f", tt.name, rate, tt.least)
		}
	}
}

// Time goes to the operator that takes it, also in the middle of a chain and while it waits.
func TestTimeOfOperators(t *testing.T) {
	for slow, w := range map[dataflow.OperatorID]*timedWorld{"slow": {}, "call": {callTime: slowRow}, "out": {sinkTime: slowRow}} {
		w.t = t
		w.start(1, 1, func(s numbers) numbers {
			if slow == "slow" {
				return w.slow(called(s))
			}
			return called(s)
		})
		w.run(10*time.Second, nil)
		for _, o := range w.subtasks[0].m.Stats().Ops {
			if share := float64(o.Worked+o.Saturated) / float64(w.now); o.Name == slow && share < 0.9 || o.Name != slow && share > 0.1 {
				t.Errorf("%s is slow, and %s has %.2f of the time", slow, o.Name, share)
			}
		}
	}
}

// The rate of a slow sink bounds what the next attempt buffers for it before it is started.
func TestHeadStartBeforeSlowSink(t *testing.T) {
	old := &timedWorld{t: t, sinkTime: slowRow}
	old.start(1, 1, func(s numbers) numbers { return s })
	old.run(time.Second, nil)
	old.checkpoint(time.Minute)
	rate := old.parts[0].Operators["out"].Rate
	if rate < 9 || rate > 12 {
		t.Fatalf("the checkpoint has a rate of %d rows a second, want 10", rate)
	}
	for _, rate := range []int64{rate, 0} { // older versions record none
		b := newBench(t, 1, nil, func(c *subtask.Config) {
			c.Ops[0].Rate, c.Outs, c.Monotonic = rate, nil, func() int64 { return 0 }
		})
		b.m.StartStandby()
		if sent := b.flood(12); (sent <= 20) != (rate > 0) {
			t.Errorf("with a rate of %d, %d rows are buffered", rate, sent)
		}
	}
}

// A slow subtask whose key groups are on their way sets few rows aside.
func TestSlowSubtaskSetsFewRowsAside(t *testing.T) {
	for _, speed := range []float64{10, 10_000} {
		b := newBench(t, 1, &fake.Counter{}, func(c *subtask.Config) {
			c.Store, c.Awaited, c.Monotonic = nil, &subtask.Awaited{Speed: speed}, func() int64 { return 0 }
		})
		b.m.StartStandby()
		if sent := b.flood(12); (sent <= 10) != (speed == 10) {
			t.Errorf("at %.0f rows a second, %d rows wait", speed, sent)
		}
	}
}

// flood uses up the credit of the first input so many times, and returns the rows sent.
func (b *bench) flood(rounds int) (sent int64) {
	for range rounds {
		if n := channel.Initial().Rows + b.given[0] - sent; n > 0 {
			b.give(0, rows(make([]int64, n)...))
			sent += n
		}
		b.m.Turn(b.now, func() bool { return true })
	}
	return sent
}
