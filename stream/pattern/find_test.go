package pattern_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/pattern"
	"github.com/weirstream/weir/stream/streamtest"
)

// What is wrong with a pattern is said when the job is built, with its cure.
func TestRefused(t *testing.T) {
	a := pattern.Begin("a", is("a")).Within(time.Minute)
	many := a
	for i := range 62 {
		many = many.Next(fmt.Sprint(i), nil)
	}
	for _, tt := range []struct {
		p    events
		want string
	}{
		{events{}, "its pattern has 0 steps: start it by Begin"},
		{many, "its pattern has 63 steps: start it by Begin, and give it at most 62"},
		{a.Next("", nil), `step 2 of its pattern is named ""`},
		{a.Next("b", nil).Next("a", nil), `step 3 of its pattern is named "a": give each a name of its own`},
		{a.Within(0).FollowedBy("b", nil), "half a match would be kept for ever: give it Within or Gap"},
		{a.Within(0).OneOrMore(), "half a match would be kept for ever"},
		{a.Within(0).NotFollowedBy("b", nil), "half a match would be kept for ever"},
		{a.Within(-time.Second), "its pattern has Within(-1s)"},
		{a.Gap(time.Nanosecond), "its pattern has Gap(1ns)"},
		{a.Times(0), `step "a" of its pattern takes between 0 and 0 rows: give 1 or more`},
		{a.Times(3, 2), "takes between 3 and 2 rows"},
		{a.Until(is("b")), "takes one row: Until, Consecutive and AllowCombinations are for"},
		{a.Consecutive(), "takes one row"},
		{a.Times(2).Greedy().Next("b", nil), "is greedy, but takes 2 rows in any case"},
		{a.OneOrMore().Greedy(), "would do so with each row: let a step follow"},
		{a.OneOrMore().Greedy().Next("b", nil).Optional(), "would do so with each row"},
		{a.NotNext("b", nil).Optional(), `step "b" of its pattern takes no rows`},
		{a.NotFollowedBy("b", nil).Times(2), `step "b" of its pattern takes no rows`},
		{a.SkipToLast("b"), `skips to step "b": name one that takes rows`},
		{a.NotNext("b", nil).SkipToFirst("b"), `skips to step "b"`},
		{a.Limit(-1), "Limit(-1)"},
	} {
		if _, err := stream.Build(nil, find(tt.p)); err == nil || !strings.Contains(err.Error(), `operator "found": `) || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%v:\n got %v\nwant %s", tt.p, err, tt.want)
		}
	}
}

func TestLacksFunction(t *testing.T) {
	_, err := stream.Build(nil, func(g *stream.Graph) error {
		rows := stream.KeyBy(stream.Read(g, "in", gen.Sequence(0, func(int64) event { return event{} })), func(e event) int { return e.Key })
		stream.Discard(pattern.Find(rows, "fixed", pattern.Begin("a", is("a")), (func(match) string)(nil)), "out")
		stream.Discard(pattern.FindRules(rows, rows.Stream(), stream.NewRules("rules", func(e event) int { return e.Key }), "ruled", nil, text("a")), "out 2")
		return nil
	})
	for _, name := range []string{"fixed", "ruled"} {
		if want := fmt.Sprintf("operator %q: lacks one of its functions", name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("no sentence with %q in: %v", want, err)
		}
	}
}

// Partial matches beyond the limit are dropped, the oldest first, and counted.
func TestLimit(t *testing.T) {
	all := pattern.Begin("a", is("a")).FollowedBy("b", is("b")).Within(time.Hour)
	h := streamtest.New(t, find(all.Limit(3), "a", "b"), nil)
	streamtest.PushAll(h, "in", parse("a1 a2 a3 a4 a5 b1"))
	h.Drain()
	if got := strings.Join(streamtest.Rows[string](h, "found"), ", "); got != "a3 b1, a4 b1, a5 b1" {
		t.Errorf("found %q", got)
	}
	if n := h.Counter("found", "partial_matches_dropped_total"); n != 2 {
		t.Errorf("%d partial matches were counted as dropped, want 2", n)
	}

	h = streamtest.New(t, find(pattern.Begin("a", is("a")).OneOrMore().AllowCombinations().FollowedBy("b", is("b")).Within(time.Hour).Limit(100), "a", "b"), nil)
	streamtest.PushAll(h, "in", parse(strings.Repeat("a1 ", 40)+"b1"))
	h.Drain()
	if n := len(streamtest.Rows[string](h, "found")); n != 100 {
		t.Errorf("of 2⁴⁰ combinations %d were found, want 100", n)
	}
}

var tooLate = stream.NewTag[event]("too late")

// Rows behind the watermark are counted and, if wanted, sent aside; they keep no state.
func TestLateRows(t *testing.T) {
	h := streamtest.New(t, func(g *stream.Graph) error {
		rows := stream.Read(g, "in", gen.Sequence(0, func(int64) event { return event{} }), stream.EventTime(func(e event) time.Time { return e.At }, 0))
		found := pattern.Find(stream.KeyBy(rows, func(e event) int { return e.Key }), "found", pattern.Begin("a", is("a")), text("a"), pattern.LateTo(tooLate))
		stream.Discard(found, "out")
		stream.Discard(stream.Map(stream.Side(found, tooLate), "late", func(e event) event { return e }), "none")
		return nil
	}, nil)
	streamtest.PushAll(h, "in", parse("a1@10"))
	late := parse("a2@9")[0]
	late.Key = 7
	h.Push("in", late)
	streamtest.PushAll(h, "in", parse("a3@10 a4@9 a5@11"))
	h.Watermark("in", noon.Add(time.Minute))
	if got := fmt.Sprint(streamtest.Rows[string](h, "found")); got != "[a1 a3 a5]" {
		t.Errorf("found %s", got)
	}
	if late := streamtest.Rows[event](h, "late"); len(late) != 2 || late[0].Name != "a2" || late[1].Name != "a4" {
		t.Errorf("late are %v", late)
	}
	if n := h.Counter("found", "late_records_dropped_total"); n != 2 {
		t.Errorf("%d rows were counted as late, want 2", n)
	}
	if n := h.State("found"); n != 0 {
		t.Errorf("%d rows of state are left", n)
	}
}

// A pattern without a limit of its own loses no match: its job fails instead.
func TestTooManyPartialMatchesFail(t *testing.T) {
	all := pattern.Begin("a", is("a")).OneOrMore().AllowCombinations().FollowedBy("b", is("b")).Within(time.Hour)
	h := streamtest.New(t, find(all, "a", "b"), nil)
	defer func() {
		if got := fmt.Sprint(recover()); !strings.Contains(got, "more than 10000 partial matches") {
			t.Errorf("got %s, want a failure that names the limit", got)
		}
	}()
	streamtest.PushAll(h, "in", parse(strings.Repeat("a1 ", 15)+"b1"))
	h.Drain()
}
