package stream_test

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/stream/streamtest"
)

type deposit struct {
	User   string
	At     time.Time
	Amount float64
	secret int
}

// An overdraft fails on negative amounts, and in its timer "bad".
type overdraft struct{ Sum float64 }

func (o *overdraft) ReceiveLeft(ctx stream.Context[string], d deposit) {
	if o.Sum += d.Amount; !(d.Amount >= 0) {
		panic("negative")
	}
	ctx.SetTimer("bad", d.At.Add(time.Second))
	ctx.SetTimer("good", d.At.Add(2*time.Second))
}

func (o *overdraft) ReceiveRight(_ stream.Context[string], user string) { panic("closed " + user) }

func (o *overdraft) OnTimer(ctx stream.Context[string], name string, at time.Time) {
	if ctx.Emit(fmt.Sprint(name, " ", o.Sum)); name == "bad" {
		o.Sum = -1
		ctx.ClearTimer("good")
		ctx.SetTimer("bad", at.Add(time.Second))
		panic("late")
	}
}

func overdraftJob(g *stream.Graph) error {
	deposits := stream.Read(g, "in", gen.Sequence(0, func(int64) deposit { return deposit{} }), stream.EventTime(func(d deposit) time.Time { return d.At }, time.Hour))
	out := stream.Connect(stream.KeyBy(deposits, func(d deposit) string { return d.User }), stream.KeyBy(rowsOf[string](g, "closed"), strings.ToLower),
		"accounts", func() *overdraft { return new(overdraft) }).DeadLetters()
	stream.Write(out, "out", stream.Sink{Kind: "mine"})
	stream.WriteDeadLetters(g, "letters", stream.Sink{Kind: "mine"})
	return nil
}

func TestWhatADeadLetterContains(t *testing.T) {
	at := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	h := streamtest.New(t, overdraftJob, nil)
	h.Push("in", deposit{User: "bob", At: at, Amount: -1}, deposit{User: "bob", At: at, Amount: math.NaN()}, deposit{User: "bob", At: at, Amount: -1, secret: 7})
	h.Push("closed", "BOB")
	if n := h.State("accounts"); n != 0 {
		t.Errorf("a key whose calls all failed has %d rows of state", n)
	}
	h.Push("in", deposit{User: "ann", At: at, Amount: 5})
	h.Drain()
	sameRows(t, "after a timer that fails", streamtest.Rows[string](h, "out"), []string{"good 5"})
	all := streamtest.Rows[stream.DeadLetter](h, "letters")
	if len(all) != 5 || h.Counter("accounts", "bad_records_total") != 5 {
		t.Fatalf("got %+v, counted %d", all, h.Counter("accounts", "bad_records_total"))
	}
	if l := all[0]; l.Step != "accounts" || l.Reason != "panic: negative" || l.Record != `{"User":"bob","At":"2026-05-01T12:00:00Z","Amount":-1}` ||
		*l.Key != "bob" || !l.Time.Equal(at) || *l.Input != 0 || !strings.Contains(*l.Stack, "ReceiveLeft") || len(l.ID) != 12 || l.ID == all[1].ID {
		t.Errorf("the letter of a row is %+v", l)
	}
	for i, want := range map[int]string{1: "Amount:NaN", 2: "secret:7", 4: `timer "bad"`} {
		if l := all[i]; l.Input != nil || !strings.Contains(l.Record, want) {
			t.Errorf("letter %d must show %s and not be replayable: %+v", i, want, l)
		}
	}
	if l := all[3]; *l.Input != 1 || l.Record != `"BOB"` || *l.Key != "bob" {
		t.Errorf("the letter of the second input is %+v", l)
	}
}

// Exactly one subtask takes each letter. One that no longer fits its operator's input becomes a new letter.
func TestReplayDealsLettersOut(t *testing.T) {
	job, err := stream.Build(nil, overdraftJob)
	if err != nil {
		t.Fatal(err)
	}
	letters := []dataflow.Letter{{Operator: "accounts", Record: `{"Owner":"ann"}`}, {Operator: "renamed", Done: true}, {Operator: "renamed", Record: "{}"}}
	for i := range 20 {
		letters = append(letters, dataflow.Letter{Operator: "accounts", Input: 1, Record: fmt.Sprintf(`"u%d"`, i)})
	}
	marks, rows := 0, make([]int, 3)
	for index := range rows {
		for _, r := range job.(spi.Replayer).Replay("accounts", letters, index, len(rows), 128) {
			if marks += r.Marks.Len(); r.Row == nil {
				continue
			}
			rows[index]++
			if group := dataflow.GroupOf(r.Row.Head().Hashes[0], 128); !dataflow.OwnedBy(128, len(rows), index).Contains(group) || r.Input != 1 {
				t.Errorf("subtask %d got a row of key group %d at input %d", index, group, r.Input)
			}
		}
	}
	if marks != 20+2+1 || rows[0]+rows[1]+rows[2] != 20 || rows[0] == 20 {
		t.Errorf("%d marks and new letters, and the subtasks got %v rows", marks, rows)
	}
}

func TestDeadLettersAreRefused(t *testing.T) {
	sink := stream.Sink{Kind: "mine"}
	plain := func(g *stream.Graph, name string) stream.Stream[string] {
		return stream.Map(rowsOf[string](g, name+" in"), name, strings.ToLower)
	}
	refuses(t, "in", "it is a source", func(g *stream.Graph) { stream.Discard(rowsOf[string](g, "in").DeadLetters(), "out") })
	refuses(t, "first", "combines several rows", func(g *stream.Graph) {
		stream.Discard(stream.First(stream.KeyBy(rowsOf[string](g, "in"), strings.ToLower), "first", time.Hour).DeadLetters(), "out")
	})
	refuses(t, "held", "combines several rows", func(g *stream.Graph) {
		open := func(string) stream.BufferedProcessor[heldCount, heldCount] { return new(rowQueue) }
		stream.Discard(stream.ProcessBuffered(rowsOf[heldCount](g, "in"), "held", open).DeadLetters(), "out")
	})
	refuses(t, "time", "cannot have the option", func(g *stream.Graph) {
		stream.Discard(stream.AssignTime(plain(g, "map"), "time", stream.RecordTime[string](0)).DeadLetters(), "out")
	})
	refuses(t, "map", "nothing stores them", func(g *stream.Graph) { stream.Discard(plain(g, "map").DeadLetters(), "out") })
	refuses(t, "letters", "no operator before it", func(g *stream.Graph) {
		stream.Discard(plain(g, "map"), "out")
		stream.WriteDeadLetters(g, "letters", sink)
	})
	refuses(t, "second", "one dead-letter queue", func(g *stream.Graph) {
		stream.Discard(plain(g, "map").DeadLetters(), "out")
		stream.WriteDeadLetters(g, "first", sink)
		stream.WriteDeadLetters(g, "second", sink)
	})
}
