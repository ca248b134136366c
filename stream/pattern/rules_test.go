package pattern_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/pattern"
	"github.com/weirstream/weir/stream/streamtest"
)

// A change is a rule: it says by which seed its pattern is made; 0 takes it back.
type change struct {
	ID   string
	Seed uint64
}

func (c change) wish() wish { return someWish(rand.New(rand.NewPCG(c.Seed, 18))) }

func (c change) pattern() events {
	if c.Seed == 0 {
		return events{}
	}
	return c.wish().pattern()
}

func findChanging(g *stream.Graph) error {
	rows := stream.Read(g, "in", gen.Sequence(0, func(int64) event { return event{} }), stream.EventTime(func(e event) time.Time { return e.At }, 10*time.Second))
	changes := stream.Read(g, "changes", gen.Sequence(0, func(int64) change { return change{} }))
	text := func(m match) keyed {
		rule := pattern.RuleOf[change](m)
		k := spelled(m, len(rule.wish().steps))
		k.Rule = rule
		return k
	}
	found := pattern.FindRules(stream.KeyBy(rows, func(e event) int { return e.Key }), changes, stream.NewRules("rules", func(c change) string { return c.ID }),
		"found", change.pattern, text, pattern.TimedOut(lateRows, text))
	stream.Discard(found, "out")
	stream.Discard(stream.Map(stream.Side(found, lateRows), "overdue", func(k keyed) keyed { return k }), "none")
	return nil
}

// Each version of a rule finds the matches that begin while it holds, and sees them to their
// end, whatever it is replaced by: at any parallelism, over restarts and with all state on disk.
func TestRulesChange(t *testing.T) {
	matches, outlived := 0, 0
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 19))
		options := []streamtest.Option{streamtest.Faults(seed), streamtest.Parallelism([]int{1, 4}[r.IntN(2)]), streamtest.Room(1 + r.IntN(9))}
		if seed%3 == 0 {
			options = append(options, streamtest.EvictAlways())
		}
		h := streamtest.New(t, findChanging, nil, options...)
		var rows [2][]event
		type held struct {
			change
			from, to [2]int // the rows of each key that it is there for
		}
		var all []held
		now := map[string]int{} // place in all
		at := 0
		matched := func() (n [2]int) { // rows that time has passed
			for k := range rows {
				for _, e := range rows[k] {
					if e.At.Before(noon.Add(time.Duration(at-10) * time.Second)) {
						n[k]++
					}
				}
			}
			return n
		}
		for i := range 40 {
			if i == 0 || r.IntN(5) == 0 {
				c := change{fmt.Sprint("rule ", r.IntN(2)), 50*seed + uint64(len(all)) + 1}
				if r.IntN(5) == 0 {
					c.Seed = 0
				}
				if old, ok := now[c.ID]; ok {
					all[old].to = matched()
				}
				now[c.ID] = len(all)
				all = append(all, held{c, matched(), [2]int{1 << 30, 1 << 30}})
				h.Push("changes", c)
			}
			at += r.IntN(4)
			k := r.IntN(2)
			e := event{k, fmt.Sprintf("%c%d", 'a'+r.IntN(4), i), noon.Add(time.Duration(at) * time.Second)}
			rows[k] = append(rows[k], e)
			h.Push("in", e)
			if i == 20 {
				h.Rescale([]int{1, 4}[r.IntN(2)])
			}
		}
		h.Drain()
		found, overdue := results(h, "found"), results(h, "overdue")
		want, wantLate := map[keyed][]string{}, map[keyed][]string{}
		for _, c := range all {
			if c.pattern().Check() != nil {
				continue
			}
			for k := range rows {
				n := naive{c.wish(), rows[k], c.from[k], c.to[k]}
				of := keyed{Key: k, Rule: c.change}
				f, l := n.find()
				want[of], wantLate[of] = append(want[of], f...), append(wantLate[of], l...)
				matches += len(f)
				for _, e := range rows[k][min(c.to[k], len(rows[k])):] {
					outlived += strings.Count(strings.Join(f, " "), ":"+e.Name+" ")
				}
			}
		}
		for of := range want {
			if !slices.Equal(found[of], want[of]) || !slices.Equal(overdue[of], wantLate[of]) {
				t.Fatalf("seed %d, %+v: %v of %v\n got %q\nwant %q\n timed out %q\n      want %q", seed, of, of.Rule.pattern(), rows[of.Key], found[of], want[of], overdue[of], wantLate[of])
			}
			delete(found, of)
		}
		if len(found) > 0 {
			t.Fatalf("seed %d: found %v by rules that find nothing", seed, found)
		}
		if n := h.State("found"); n != 0 {
			t.Fatalf("seed %d: %d rows of state are left", seed, n)
		}
	}
	t.Logf("%d matches, with %d rows from beyond their rule", matches, outlived)
	if matches < 300 || outlived < 30 {
		t.Errorf("only %d matches were tried, with %d rows from beyond their rule", matches, outlived)
	}
}

// A rule that makes no pattern finds nothing and is counted, and one that replaces it works.
func TestRefusedRule(t *testing.T) {
	bad := change{ID: "r"}
	for bad.Seed = 1; bad.pattern().Check() == nil; bad.Seed++ {
	}
	h := streamtest.New(t, findChanging, nil)
	h.Push("changes", bad, change{ID: "none"})
	streamtest.PushAll(h, "in", parse("a1@0 a2@20 a3@40"))
	if n := h.Counter("found", "rules_refused_total"); n != 1 {
		t.Errorf("%d rules were counted as refused, want 1", n)
	}
	h.Drain()
	if got := streamtest.Rows[keyed](h, "found"); got != nil {
		t.Errorf("found %v", got)
	}
}

// What is under way is dropped and counted when the job makes another pattern of its rule than
// before a restart.
func TestRuleMeansAnother(t *testing.T) {
	p := pattern.Begin("a", is("a")).FollowedBy("b", is("b")).Within(time.Hour)
	h := streamtest.New(t, func(g *stream.Graph) error {
		rows := stream.Read(g, "in", gen.Sequence(0, func(int64) event { return event{} }), stream.EventTime(func(e event) time.Time { return e.At }, 0))
		changes := stream.Read(g, "changes", gen.Sequence(0, func(int64) change { return change{} }))
		stream.Discard(pattern.FindRules(stream.KeyBy(rows, func(e event) int { return e.Key }), changes, stream.NewRules("rules", func(c change) string { return c.ID }),
			"found", func(change) events { return p }, text("a", "b")), "out")
		return nil
	}, nil)
	h.Push("changes", change{ID: "r"})
	streamtest.PushAll(h, "in", parse("a1@0 a2@1 c1@2"))
	h.Checkpoint()
	p = pattern.Begin("a", is("a")).FollowedBy("c", is("c")).FollowedBy("b", is("b")).Within(time.Hour)
	h.Restart()
	streamtest.PushAll(h, "in", parse("a3@3 b1@4 c2@5 b2@6"))
	h.Drain()
	if got := fmt.Sprint(streamtest.Rows[string](h, "found")); got != "[a3 b2]" {
		t.Errorf("found %s", got)
	}
	if n := h.Counter("found", "partial_matches_dropped_total"); n != 2 {
		t.Errorf("%d partial matches were counted as dropped, want 2", n)
	}
}

// Where rules have event times, a row waits for those that may hold for it.
func TestRowsWaitForRules(t *testing.T) {
	h := streamtest.New(t, func(g *stream.Graph) error {
		rows := stream.Read(g, "in", gen.Sequence(0, func(int64) event { return event{} }), stream.EventTime(func(e event) time.Time { return e.At }, 0))
		kinds := stream.Read(g, "kinds", gen.Sequence(0, func(int64) event { return event{} }), stream.EventTime(func(e event) time.Time { return e.At }, 0))
		stream.Discard(pattern.FindRules(stream.KeyBy(rows, func(e event) int { return e.Key }), kinds, stream.NewRules("kinds", func(e event) int { return e.Key }),
			"found", func(e event) events { return pattern.Begin("a", is(e.Name)) }, text("a")), "out")
		return nil
	}, nil)
	streamtest.PushAll(h, "in", parse("a1@20 b1@30 a2@40"))
	h.Push("kinds", event{0, "a", noon.Add(20 * time.Second)})
	h.Drain()
	if got := fmt.Sprint(streamtest.Rows[string](h, "found")); got != "[a1 a2]" {
		t.Errorf("found %s", got)
	}
}
