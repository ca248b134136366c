package stream_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

// clockStart is the processing time at which a harness starts.
var clockStart = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func afterStart(seconds int) time.Time { return clockStart.Add(time.Duration(seconds) * time.Second) }

// An alarmOrder tells an alarmClock what to do.
type alarmOrder struct {
	Key, Do, Name string
	Seconds       int
}

type alarmClock struct{ Orders int }

func (a *alarmClock) Receive(ctx stream.Context[string], o alarmOrder) {
	a.Orders++
	switch o.Do {
	case "set":
		ctx.SetProcessingTimer(o.Name, ctx.ProcessingTime().Add(time.Duration(o.Seconds)*time.Second))
	case "event":
		ctx.SetTimer(o.Name, afterStart(o.Seconds))
	case "unset":
		ctx.ClearProcessingTimer(o.Name)
	case "clear":
		ctx.Clear()
	}
}

func (a *alarmClock) OnTimer(ctx stream.Context[string], name string, _ time.Time) {
	ctx.Emit("event " + name)
}

func (a *alarmClock) OnProcessingTimer(ctx stream.Context[string], name string, at time.Time) {
	line := fmt.Sprint(stream.KeyOf[string](ctx), " ", name, " ", at.Sub(clockStart), " ", a.Orders)
	switch name {
	case "again":
		ctx.SetProcessingTimer(name, at.Add(time.Minute))
	case "many":
		ctx.InPortions(func() {
			for range 30 {
				ctx.Emit(line)
			}
		})
		return
	}
	ctx.Emit(line)
}

func alarmJob(g *stream.Graph) error {
	orders := stream.Read(g, "in", kafka.Topic("t", stream.JSON[alarmOrder]()), stream.EventTime(func(alarmOrder) time.Time { return clockStart }, 0))
	rung := stream.Actors(stream.KeyBy(orders, func(o alarmOrder) string { return o.Key }), "alarms", func() *alarmClock { return new(alarmClock) })
	stream.Write(rung, "out", kafka.To("o"))
	return nil
}

// Processing-time timers fire as a map of deadlines says, through evictions, restores and rescales.
func TestProcessingTimersByDefinition(t *testing.T) {
	for seed := range testenv.Seeds(8) {
		streamtest.Stress(t, 3, alarmJob, nil, func(h *streamtest.Harness) {
			r := rand.New(rand.NewPCG(seed, 9))
			due, orders := map[[2]string]time.Time{}, map[string]int{}
			var want []string
			for range 60 {
				o := alarmOrder{fmt.Sprint("k", r.IntN(6)), []string{"set", "set", "set", "unset", "clear"}[r.IntN(5)], []string{"a", "b", "many"}[r.IntN(3)], 1 + r.IntN(90)}
				h.Push("in", o)
				orders[o.Key]++
				switch o.Do {
				case "set":
					due[[2]string{o.Key, o.Name}] = h.Now().Add(time.Duration(o.Seconds) * time.Second)
				case "unset":
					delete(due, [2]string{o.Key, o.Name})
				case "clear":
					orders[o.Key] = 0
					for k := range due {
						if k[0] == o.Key {
							delete(due, k)
						}
					}
				}
				h.Wait(time.Duration(r.IntN(20)) * time.Second)
				for k, at := range due {
					if !at.After(h.Now()) {
						line := fmt.Sprint(k[0], " ", k[1], " ", at.Sub(clockStart), " ", orders[k[0]])
						want = append(want, slices.Repeat([]string{line}, map[string]int{"a": 1, "b": 1, "many": 30}[k[1]])...)
						delete(due, k)
					}
				}
				if got := streamtest.Rows[string](h, "out"); !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
					t.Fatalf("seed %d, at %v: got %q, want %q", seed, h.Now(), got, want)
				}
			}
		})
	}
}

// The two kinds of timers do not touch each other, even under one name. The end fires each once, and fired
// timers leave no state.
func TestBothKindsOfTimers(t *testing.T) {
	h := streamtest.New(t, alarmJob, nil, streamtest.EvictAlways())
	expect := func(want ...string) {
		t.Helper()
		if got := streamtest.Rows[string](h, "out"); !slices.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	h.Push("in", alarmOrder{"k", "set", "again", 60}, alarmOrder{"k", "event", "again", 30}, alarmOrder{"k", "event", "last", 3600})
	h.Wait(150 * time.Second)
	expect("k again 1m0s 3", "k again 2m0s 3")
	if at := streamtest.Times(h, "out")[0]; !at.Equal(clockStart) {
		t.Errorf("a timer's row has the event time %v, want the one after the watermark, %v", at, clockStart)
	}
	h.Watermark("in", afterStart(600))
	expect("k again 1m0s 3", "k again 2m0s 3", "event again")
	h.Drain()
	expect("k again 1m0s 3", "k again 2m0s 3", "event again", "k again 3m0s 3", "event last")
	if n := h.Counter("alarms", "timers_dropped_at_end_total"); n != 1 {
		t.Errorf("%d timers were dropped at the end, want 1", n)
	}
	if n := h.State("alarms"); n != 1 {
		t.Errorf("%d rows of state are left, want only the actor's", n)
	}
}

// countPerMinute counts the rows, which are seconds after clockStart, of what timed makes of a source.
func countPerMinute(timed func(g *stream.Graph, src stream.Source[int]) stream.Stream[int], uses ...stream.Use) func(*stream.Graph) error {
	return func(g *stream.Graph) error {
		rows := timed(g, kafka.Topic("t", stream.JSON[int]()))
		stream.Write(stream.Windowed(stream.KeyBy(rows, func(int) int { return 0 }), "count", stream.Tumbling(time.Minute),
			func(n *int, _ int) { *n++ }, func(a *int, b int) { *a += b },
			func(p stream.Pane[int], n int) string { return fmt.Sprint(p.Start.Format("15:04="), n) }, uses...), "out", kafka.To("o"))
		return nil
	}
}

func readWith(rule stream.TimeRule[int]) func(*stream.Graph, stream.Source[int]) stream.Stream[int] {
	return func(g *stream.Graph, src stream.Source[int]) stream.Stream[int] {
		return stream.Read(g, "in", src, rule)
	}
}

func wantCounts(t *testing.T, h *streamtest.Harness, want string) {
	t.Helper()
	if got := strings.Join(slices.Sorted(slices.Values(streamtest.Rows[string](h, "out"))), " "); got != want {
		t.Fatalf("got windows %q, want %q", got, want)
	}
}

func TestKeepLag(t *testing.T) {
	h := streamtest.New(t, countPerMinute(readWith(stream.EventTime(afterStart, 30*time.Second).Idle(time.Minute).KeepLag())), nil)
	h.Push("in", 10, 65)
	h.Wait(time.Hour)
	h.Push("in", 50, 600)
	wantCounts(t, h, "00:00=2 00:01=1")
}

// A row that does not count leaves its own split's watermark where it was.
func TestOnly(t *testing.T) {
	asked := 0
	h := streamtest.New(t, countPerMinute(readWith(stream.EventTime(afterStart, 0).Only(func(s int) bool { asked++; return s%2 == 0 }))), nil)
	h.PushSplit("in", "0", 2, 4, 10)
	h.PushSplit("in", "1", 600)
	if h.PushSplit("in", "1", 598); asked != 2 {
		t.Errorf("Only was asked %d times, want once for each batch that advances time", asked)
	}
	h.PushSplit("in", "0", 3601, 20, 3603)
	h.PushSplit("in", "0", 30)
	wantCounts(t, h, "")
	h.PushSplit("in", "0", 3605, 62)
	wantCounts(t, h, "00:00=5")
}

// Behind AssignTime only its own watermark counts, whether the source has none or one far ahead, busy or idle.
func TestAssignTime(t *testing.T) {
	ahead := stream.EventTime(func(s int) time.Time { return afterStart(s + 7200) }, 0).Idle(time.Second)
	for _, rules := range [][]stream.TimeRule[int]{nil, {ahead}} {
		streamtest.Stress(t, 5, countPerMinute(func(g *stream.Graph, src stream.Source[int]) stream.Stream[int] {
			return stream.AssignTime(stream.Read(g, "in", src, rules...), "timed", stream.EventTime(afterStart, 20*time.Second)).Parallelism(1)
		}), nil, func(h *streamtest.Harness) {
			h.Push("in", 10, 70)
			h.Wait(time.Hour)
			h.Push("in", 55)
			wantCounts(t, h, "")
			h.Push("in", 81)
			wantCounts(t, h, "00:00=2")
			h.Push("in", 30)
			h.Drain()
			wantCounts(t, h, "00:00=2 00:01=2")
		})
	}
}

// A subtask of AssignTime that gets no rows holds time back only until it is idle.
func TestAssignTimeIdle(t *testing.T) {
	h := streamtest.New(t, countPerMinute(func(g *stream.Graph, src stream.Source[int]) stream.Stream[int] {
		return stream.AssignTime(stream.Read(g, "in", src), "timed", stream.EventTime(afterStart, 0).Idle(time.Minute))
	}), nil, streamtest.Parallelism(2))
	h.Push("in", 10)
	h.Wait(40 * time.Second)
	h.Push("in", 70)
	wantCounts(t, h, "")
	h.Wait(30 * time.Second)
	wantCounts(t, h, "00:00=1")
}

// An excluded row makes no other late, also across pauses, restores and rescales. A row that is merely
// filtered out still closes windows.
func TestExcludeFromTime(t *testing.T) {
	odd := stream.NewTag[int]("odd")
	streamtest.Stress(t, 10, countPerMinute(func(g *stream.Graph, src stream.Source[int]) stream.Stream[int] {
		rows := stream.Read(g, "in", src, stream.EventTime(afterStart, 5*time.Second).Idle(time.Minute).KeepLag())
		checked := stream.Process(rows, "check", func(out stream.Emitter[int], s int) {
			if s%2 == 1 {
				odd.Emit(out, s)
			} else if s < 7200 {
				out.Emit(s)
			}
		}, odd)
		return stream.ExcludeFromTime(checked, "even", stream.Side(checked, odd), 5*time.Second).Parallelism(1)
	}), nil, func(h *streamtest.Harness) {
		h.Push("in", 10, 3601)
		h.Wait(time.Hour)
		h.Push("in", 30)
		h.Push("in", 90)
		wantCounts(t, h, "00:00=2")
		h.Push("in", 7200)
		wantCounts(t, h, "00:00=2 00:01=1")
	})
}

func TestOnLate(t *testing.T) {
	var told []string
	h := streamtest.New(t, countPerMinute(readWith(stream.EventTime(afterStart, 0)), stream.OnLate(func(late stream.Late, s int) {
		told = append(told, fmt.Sprint(s, " ", late.Time().Sub(clockStart), " ", late.Watermark().Sub(clockStart)))
	})), nil)
	h.Push("in", 120)
	h.Push("in", 7)
	if n := h.Counter("count", "late_records_dropped_total"); n != 1 || !slices.Equal(told, []string{"7 7s 1m59.999999s"}) {
		t.Errorf("%d rows were counted, and OnLate got %q", n, told)
	}
}

func TestFaultsOfTimeRules(t *testing.T) {
	rule := stream.EventTime(afterStart, 0)
	for want, timed := range map[string]func(*stream.Graph, stream.Source[int]) stream.Stream[int]{
		"FollowClock without a delay":          readWith(rule.FollowClock(0)),
		"both FollowClock and Idle":            readWith(rule.FollowClock(time.Second).Idle(time.Second)),
		"belong to rows that bring their time": readWith(stream.ProcessingTime[int]().KeepLag()),
		"which only a source can do": func(g *stream.Graph, src stream.Source[int]) stream.Stream[int] {
			return stream.AssignTime(stream.Read(g, "in", src), "timed", rule.FollowClock(time.Second))
		},
	} {
		if _, err := stream.Build(nil, countPerMinute(timed)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

var tallies = stream.NewMap[int, int]("tallies")

// A forgetter emits how many orders its struct and its map know of.
type forgetter struct{ Orders int }

func (f *forgetter) Receive(ctx stream.Context[string], o alarmOrder) {
	n, _ := tallies.Get(ctx, 0)
	ctx.Emit(fmt.Sprint(f.Orders, " ", n))
	f.Orders++
	tallies.Put(ctx, 0, n+1)
	ctx.SetProcessingTimer("t", ctx.ProcessingTime().Add(time.Second))
	switch o.Do {
	case "clear":
		ctx.Clear()
	case "keep maps":
		ctx.ClearExceptMaps()
	}
}

func (*forgetter) OnProcessingTimer(ctx stream.Context[string], _ string, _ time.Time) {
	ctx.Emit("timer")
}

func TestClearExceptMaps(t *testing.T) {
	h := streamtest.New(t, func(g *stream.Graph) error {
		orders := stream.KeyBy(stream.Read(g, "in", kafka.Topic("t", stream.JSON[alarmOrder]())), func(o alarmOrder) string { return o.Key })
		stream.Write(stream.Actors(orders, "forget", func() *forgetter { return new(forgetter) }, tallies), "out", kafka.To("o"))
		return nil
	}, nil)
	for _, do := range []string{"", "keep maps", "clear", "keep maps"} {
		h.Push("in", alarmOrder{Do: do})
	}
	h.Wait(time.Minute)
	if got, want := streamtest.Rows[string](h, "out"), []string{"0 0", "1 1", "0 2", "0 0"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
