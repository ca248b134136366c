package stream_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

// An edit is a row that tells an actor what to do to its state.
type edit struct {
	ID, Key int
	At      time.Time
	Steps   []int
	FailsIn string // the operator that fails on it after it has done its work; "" for a good row
}

func (e edit) check(operator string) {
	if e.FailsIn == operator {
		panic(fmt.Sprintf("row %d", e.ID))
	}
}

type note struct{ Text []string }

var (
	ledgerNote  = stream.NewValue[*note]("note")
	ledgerShort = stream.NewValue[int]("short", stream.TTL(5*time.Second))
	ledgerMap   = stream.NewMap[int, []int]("map")
	ledgerList  = stream.NewList[string]("list")
	ledgerSide  = stream.NewTag[string]("side")
)

// A ledger has every kind of state, and emits all of it whenever it is called.
type ledger struct {
	Born   int // set by the factory, and then by the first row
	Counts map[int]int
	Recent []int
	Note   *note

	swallow bool `state:"-"` // it recovers by itself, which undoes nothing
}

const ledgerSteps = 16

func (l *ledger) apply(ctx stream.Context[string], e edit, step int) {
	n := step / ledgerSteps
	switch step % ledgerSteps {
	case 0:
		l.Counts[n%3]++
	case 1:
		if l.Recent = append(l.Recent, e.ID); n%2 == 0 {
			l.Recent[0] = -e.ID
		}
	case 2:
		l.Note.Text = append(l.Note.Text, fmt.Sprint(e.ID))
	case 3:
		v, ok := ledgerNote.Get(ctx)
		if !ok {
			v = &note{Text: []string{""}}
		}
		v.Text[0] += fmt.Sprint(e.ID)
		ledgerNote.Set(ctx, v)
	case 4:
		ledgerShort.Set(ctx, e.ID)
	case 5:
		ledgerMap.Put(ctx, n%5, []int{e.ID})
	case 6:
		for k, v := range ledgerMap.All(ctx) {
			v[0]++
			ledgerMap.Put(ctx, k, v)
		}
	case 7:
		ledgerMap.Delete(ctx, n%5)
	case 8:
		ledgerList.Append(ctx, strings.Repeat(fmt.Sprint(e.ID%10), 1500)) // a few of them fill a segment
	case 9:
		[]func(stream.Scope){ledgerNote.Clear, ledgerShort.Clear, ledgerMap.Clear, ledgerList.Clear}[n%4](ctx)
	case 10:
		ctx.SetTimer(fmt.Sprint("t", n%3), e.At.Add(time.Duration(n)*time.Second))
	case 11:
		ctx.ClearTimer(fmt.Sprint("t", n%3))
		ctx.ClearProcessingTimer(fmt.Sprint("p", n%2))
	case 12:
		ctx.SetProcessingTimer(fmt.Sprint("p", n%2), ctx.ProcessingTime().Add(time.Duration(1+n%6)*time.Second))
	case 13:
		ledgerSide.Emit(ctx, fmt.Sprint("side ", e.ID))
	case 14:
		if n%3 == 0 {
			ctx.Clear()
		}
	case 15:
		ctx.InPortions(func() {
			for i := range n {
				ctx.Emit(fmt.Sprint("portion ", e.ID, i))
				ledgerSide.Emit(ctx, fmt.Sprint("portion ", e.ID, i))
			}
			ledgerMap.Put(ctx, 9, []int{e.ID})
			if !l.swallow {
				e.check("portions")
			}
		})
	}
}

func (l *ledger) tell(ctx stream.Context[string], why string) {
	v, _ := ledgerNote.Get(ctx)
	short, _ := ledgerShort.Get(ctx)
	list := ""
	for s := range ledgerList.All(ctx) {
		list += s[:1]
	}
	ctx.Emit(fmt.Sprint(why, " key ", stream.KeyOf[int](ctx), l.Born, l.Counts, l.Recent, l.Note, v, short, maps.Collect(ledgerMap.All(ctx)), list, ledgerList.Len(ctx)))
}

func (l *ledger) Receive(ctx stream.Context[string], e edit) {
	if l.swallow {
		defer func() { _ = recover() }()
	}
	if l.Born < 0 {
		l.Born = e.ID
	}
	for _, step := range e.Steps {
		l.apply(ctx, e, step)
	}
	if len(e.Steps)%2 == 0 { // else some state is written without having been read
		l.tell(ctx, fmt.Sprint("row ", e.ID))
	}
	e.check("ledger")
}

func (l *ledger) OnTimer(ctx stream.Context[string], name string, at time.Time) {
	l.tell(ctx, fmt.Sprint(name, " ", at.Unix()))
}

func (l *ledger) OnProcessingTimer(ctx stream.Context[string], name string, at time.Time) {
	l.OnTimer(ctx, name, at)
}

// ledgerJob sends rows through every kind of operator that can have dead letters.
func ledgerJob(letters, swallow bool) func(*stream.Graph) error {
	return func(g *stream.Graph) error {
		rows := func(s stream.Stream[edit]) stream.Stream[edit] {
			if letters {
				return s.DeadLetters()
			}
			return s
		}
		in := stream.Read(g, "in", gen.Sequence(0, func(int64) edit { return edit{} }), stream.EventTime(func(e edit) time.Time { return e.At }, 24*time.Hour))
		s := rows(stream.Map(in, "map", func(e edit) edit { e.check("map"); return e }))
		s = rows(stream.Filter(s, "filter", func(e edit) bool { e.check("filter"); return e.ID%17 != 0 || e.FailsIn != "" }))
		s = rows(stream.FlatMap(s, "flatmap", func(e edit) iter.Seq[edit] {
			return func(yield func(edit) bool) {
				if yield(e) && (e.ID%5 != 0 || e.FailsIn != "" || yield(e)) {
					e.check("flatmap")
				}
			}
		}))
		s = rows(stream.Process(s, "process", func(out stream.Emitter[edit], e edit) {
			out.Emit(e)
			if e.FailsIn == "" || e.FailsIn == "process" {
				ledgerSide.Emit(out, fmt.Sprint("process ", e.ID))
			}
			e.check("process")
		}, ledgerSide))
		sides := stream.Side(s, ledgerSide)
		s = rows(stream.ProcessMany(s, "many", func(out stream.Emitter[edit], all []edit) error {
			for i, e := range all {
				out.For(i)
				if out.Emit(e); e.FailsIn == "many" {
					return fmt.Errorf("row %d", e.ID)
				}
			}
			return nil
		}))
		out := stream.Actors(stream.KeyBy(s, func(e edit) int { e.check("key"); return e.Key }), "ledger",
			func() *ledger { return &ledger{Born: -1, Counts: map[int]int{}, Note: new(note), swallow: swallow} },
			ledgerNote, ledgerShort, ledgerMap, ledgerList, ledgerSide)
		if letters {
			out = out.DeadLetters()
			stream.WriteDeadLetters(g, "letters", stream.Sink{Kind: "mine"})
		}
		stream.Write(stream.Union(out, sides, stream.Side(out, ledgerSide)), "out", stream.Sink{Kind: "mine"})
		return nil
	}
}

// feedLedger gives a job seeded rows and returns "operator: reason" for those that fail. A third fails in one of
// failIn, or is left out unless poison is set.
func feedLedger(h *streamtest.Harness, seed uint64, poison bool, failIn ...string) (failed []string) {
	r, at, id := rand.New(rand.NewPCG(seed, 46)), time.Unix(1_700_000_000, 0).UTC(), 0
	for range 12 {
		var rows []edit
		for range 8 {
			id++
			e := edit{ID: id, Key: r.IntN(4), At: at.Add(time.Second)}
			for range r.IntN(7) {
				e.Steps = append(e.Steps, r.IntN(ledgerSteps*12))
			}
			if r.IntN(3) == 0 {
				e.FailsIn = failIn[r.IntN(len(failIn))]
				operator := e.FailsIn
				if operator == "portions" || operator == "key" {
					e.Steps, operator = append(e.Steps, 15+ledgerSteps*4), "ledger"
				}
				failed = append(failed, fmt.Sprintf("%s: row %d", operator, id))
			}
			if poison || e.FailsIn == "" {
				rows = append(rows, e)
			}
		}
		streamtest.PushAll(h, "in", rows)
		at = at.Add(3 * time.Second)
		h.Watermark("in", at)
		h.Wait(2 * time.Second)
	}
	for key := range 4 { // shows the state, and the drain shows the timers
		h.Push("in", edit{ID: 1000 + key*17 + 1, Key: key, At: at.Add(time.Second)})
	}
	h.Drain()
	return failed
}

func sortedRows(h *streamtest.Harness) []string {
	return slices.Sorted(slices.Values(streamtest.Rows[string](h, "out")))
}

func reasonsOf(h *streamtest.Harness) (all []string) {
	for _, l := range streamtest.Rows[stream.DeadLetter](h, "letters") {
		all = append(all, l.Step+": "+strings.TrimPrefix(l.Reason, "panic: "))
	}
	return all
}

// With dead letters, a job that gets poisoned rows has the output, state and timers of the plain job that does not
// get them. That holds across checkpoints, restores, rescaling and eviction, and each such row is one letter.
func TestPoisonedRowsLeaveNoTrace(t *testing.T) {
	failIn := []string{"map", "filter", "flatmap", "process", "many", "key", "portions", "ledger", "ledger", "ledger", "ledger", "ledger"}
	for seed := range testenv.Seeds(testenv.Size(16, 40)) {
		clean := streamtest.New(t, ledgerJob(false, false), nil)
		feedLedger(clean, seed, false, failIn...)
		for _, how := range [][]streamtest.Option{nil, {streamtest.Hard(seed)}} {
			h := streamtest.New(t, ledgerJob(true, false), nil, how...)
			failed := feedLedger(h, seed, true, failIn...)
			sameRows(t, seed, sortedRows(h), sortedRows(clean))
			sameRows(t, seed, reasonsOf(h), failed)
		}
	}
}

// Negative control: an actor that only recovers from its panics does leave a trace, even in the rows that follow.
func TestRecoveringAloneLeavesATrace(t *testing.T) {
	for seed := range testenv.Seeds(8) {
		last := func(poison bool) []string {
			h := streamtest.New(t, ledgerJob(false, true), nil)
			feedLedger(h, seed, poison, "ledger")
			return slices.DeleteFunc(sortedRows(h), func(row string) bool { return !strings.HasPrefix(row, "row 10") || row[8] != ' ' })
		}
		if want := last(false); len(want) < 4 || slices.Equal(last(true), want) {
			t.Errorf("seed %d: the final state does not show the poisoned rows: %q", seed, want)
		}
	}
}

// The same holds for asynchronous calls, also in the simulated cluster, where checkpoints fall between any two rows.
func TestFailedCallsBecomeLetters(t *testing.T) {
	ask := func(_ context.Context, n int) (int, error) {
		switch n % 5 {
		case 1:
			return n, fmt.Errorf("row %d", n)
		case 2:
			panic(fmt.Sprintf("row %d", n))
		}
		return n, nil
	}
	build := func(g *stream.Graph) error {
		called := stream.Call(rowsOf[int](g, "in"), "call", ask, stream.Tries(1), stream.Capacity(3)).DeadLetters()
		looked := stream.Lookup(called, "lookup", func(n int) int { return n % 5 }, func(_ context.Context, rest int) (int, error) {
			if rest == 3 {
				return 0, errors.New("no answer")
			}
			return rest, nil
		}, stream.Cached(10, time.Hour), func(n, _ int) string {
			if n%10 == 9 { // with an answer from the cache
				panic(fmt.Sprintf("row %d", n))
			}
			return fmt.Sprint(n)
		}, stream.Tries(1), stream.InOrder()).DeadLetters()
		stream.Write(looked, "out", stream.Sink{Kind: "mine"})
		stream.WriteDeadLetters(g, "letters", stream.Sink{Kind: "mine"})
		return nil
	}
	streamtest.Stress(t, 2, build, nil, func(h *streamtest.Harness) {
		h.Push("in", 0, 1, 2, 3, 4)
		h.Push("in", 5, 6, 7, 9, 14)
		h.Drain()
		sameRows(t, "rows", sortedRows(h), []string{"0", "4", "5", "14"})
		sameRows(t, "letters", reasonsOf(h), []string{"call: row 1", "call: row 2", "call: row 6", "call: row 7", "lookup: no answer", "lookup: row 9"})
	})
}

// In the simulated cluster, a checkpoint is written in the background while failing calls change the same state.
func TestDeadLettersSurviveKills(t *testing.T) {
	for seed := range testenv.Seeds(8) {
		h := streamtest.New(t, ledgerJob(true, false), nil)
		r := rand.New(rand.NewPCG(seed, 47))
		for id := 1; id <= 40; id++ {
			e := edit{ID: id, Key: r.IntN(3), At: time.Unix(1_700_000_000+int64(id), 0).UTC(), FailsIn: []string{"", "", "ledger", "flatmap"}[r.IntN(4)]}
			for range 4 {
				e.Steps = append(e.Steps, []int{0, 1, 2, 3, 5, 6, 8, 13, 15}[r.IntN(9)]+ledgerSteps*r.IntN(12))
			}
			h.Push("in", e)
		}
		h.Drain()
		h.Stress(seed, 3)
	}
}
