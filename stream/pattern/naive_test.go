package pattern_test

import (
	"cmp"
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

// A wish is a pattern as data, from which both the pattern and the naive matcher come.
type wish struct {
	steps       []wishStep
	within, gap int // seconds; 0: none
	skip        string
	to          int
}

type wishStep struct {
	kinds            string
	how              string // next, followed, any
	not              bool
	least, most      int
	again            string // next, followed, any
	until            string
	rising           bool // its rows have no smaller number than the first of the match
	optional, greedy bool
}

func (w wish) pattern() events {
	p := pattern.Begin(stepNames[0], is(w.steps[0].kinds))
	for i, s := range w.steps {
		name, kinds := stepNames[i], is(s.kinds)
		switch {
		case i == 0:
		case s.not && s.how == "next":
			p = p.NotNext(name, kinds)
		case s.not:
			p = p.NotFollowedBy(name, kinds)
		case s.how == "next":
			p = p.Next(name, kinds)
		case s.how == "followed":
			p = p.FollowedBy(name, kinds)
		default:
			p = p.FollowedByAny(name, kinds)
		}
		if s.not {
			continue
		}
		p = p.Times(s.least, s.most)
		if s.most > 1 && s.again == "next" {
			p = p.Consecutive()
		}
		if s.most > 1 && s.again == "any" {
			p = p.AllowCombinations()
		}
		if s.until != "" {
			p = p.Until(is(s.until))
		}
		if s.rising {
			p = p.Where(func(e event, m match) bool {
				for _, s := range stepNames[:len(w.steps)] {
					if rows := m.Rows(s); len(rows) > 0 {
						return number(e) >= number(rows[0])
					}
				}
				return true
			})
		}
		if s.optional {
			p = p.Optional()
		}
		if s.greedy {
			p = p.Greedy()
		}
	}
	if w.within > 0 {
		p = p.Within(time.Duration(w.within) * time.Second)
	}
	if w.gap > 0 {
		p = p.Gap(time.Duration(w.gap) * time.Second)
	}
	switch w.skip {
	case "next":
		p = p.SkipToNext()
	case "past":
		p = p.SkipPastLast()
	case "first":
		p = p.SkipToFirst(stepNames[w.to])
	case "last":
		p = p.SkipToLast(stepNames[w.to])
	}
	return p
}

// A taken row is one of a match: its place among all rows, and the step that took it.
type taken struct{ row, step int }

// A naive matcher goes through all choices of rows and holds each against the definition.
type naive struct {
	wish
	rows         []event
	since, until int // places of the rows at which matches may begin
}

func (n *naive) second(i int) int { return int(n.rows[i].At.Sub(noon) / time.Second) }

// due is when the time of a choice of rows is over.
func (n *naive) due(m []taken) int {
	due := 1 << 30
	if n.within > 0 {
		due = n.second(m[0].row) + n.within
	}
	if n.gap > 0 {
		due = min(due, n.second(m[len(m)-1].row)+n.gap)
	}
	return due
}

// would reports whether row k fulfils the conditions of step t behind m.
func (n *naive) would(m []taken, k, t int) bool {
	s, e := n.steps[t], n.rows[k]
	return is(s.kinds)(e) && !(s.until != "" && is(s.until)(e)) && (!s.rising || len(m) == 0 || number(e) >= number(n.rows[m[0].row]))
}

// mayFollow reports whether step t may take row j behind m. If j is no row, but the number of
// those that there are in time, it tells whether the step could take another.
func (n *naive) mayFollow(m []taken, j, t, end int) bool {
	i, p, count := -1, -1, 0
	if len(m) > 0 {
		i, p = m[len(m)-1].row, m[len(m)-1].step
		for _, x := range m {
			if x.step == p {
				count++
			}
		}
	}
	if t == p && count == n.steps[p].most || t != p && p >= 0 && count < n.steps[p].least {
		return false
	}
	isRow := j < end
	if isRow && t < len(n.steps) && !n.would(m, j, t) {
		return false
	}
	how := "any"
	if t < len(n.steps) {
		if how = n.steps[t].how; t == p {
			how = n.steps[t].again
		}
	}
	if how == "next" && i >= 0 && j != i+1 {
		return false
	}
	between := func(bad func(k int) bool) bool {
		for k := i + 1; k < j && i >= 0; k++ {
			if bad(k) {
				return true
			}
		}
		return false
	}
	if t < len(n.steps) && n.steps[t].until != "" && between(func(k int) bool { return is(n.steps[t].until)(n.rows[k]) }) {
		return false
	}
	if how == "followed" && between(func(k int) bool { return n.would(m, k, t) }) {
		return false
	}
	for u := p; u < t; u++ {
		switch {
		case u < 0:
		case n.steps[u].not && i >= 0:
			x := is(n.steps[u].kinds)
			if n.steps[u].how == "next" {
				if i+1 < end && i+1 <= j && x(n.rows[i+1]) {
					return false
				}
			} else if between(func(k int) bool { return x(n.rows[k]) }) {
				return false
			}
		case n.steps[u].not:
		case u != p && !n.steps[u].optional:
			return false
		}
		if u >= 0 && !n.steps[u].not && n.steps[u].greedy {
			could := func(k int) bool { return n.mayFollow(m, k, u, end) }
			if between(could) || isRow && could(j) {
				return false
			}
		}
	}
	return true
}

// An outcome is a match or a partial match that timed out.
type outcome struct {
	rows   []taken
	second int
	row    int // that completes it; -1: time does
	late   bool
}

// outcomes returns what there is, in order, before any is skipped.
func (n *naive) outcomes() (out []outcome) {
	var grow func(m []taken)
	grow = func(m []taken) {
		end := len(n.rows)
		if len(m) > 0 {
			due, last := n.due(m), m[len(m)-1]
			end = slices.IndexFunc(n.rows, func(e event) bool { return int(e.At.Sub(noon)/time.Second) >= due })
			if end < 0 {
				end = len(n.rows)
			}
			nots := slices.ContainsFunc(n.steps[last.step:], func(s wishStep) bool { return s.not })
			whole := n.mayFollow(m, end, len(n.steps), end)
			ends := !nots && n.mayFollow(m, last.row+1, len(n.steps), last.row+1)
			if ends {
				out = append(out, outcome{m, n.second(last.row), last.row, false})
			}
			if nots && whole {
				out = append(out, outcome{m, due, -1, false})
			} else if !ends {
				for t := last.step; t < len(n.steps); t++ {
					if !n.steps[t].not && n.mayFollow(m, end, t, end) {
						out = append(out, outcome{m, due, -1, true})
						break
					}
				}
			}
		}
		from, step := 0, 0
		if len(m) > 0 {
			from, step = m[len(m)-1].row+1, m[len(m)-1].step
		}
		for j := from; j < end; j++ {
			for t := step; t < len(n.steps); t++ {
				if !n.steps[t].not && n.mayFollow(m, j, t, end) {
					grow(append(slices.Clone(m), taken{j, t}))
				}
			}
		}
	}
	grow(nil)
	slices.SortStableFunc(out, func(a, b outcome) int {
		if c := cmp.Or(cmp.Compare(a.second, b.second), cmp.Compare(a.row, b.row)); c != 0 {
			return c
		}
		for i := range min(len(a.rows), len(b.rows)) {
			if c := cmp.Or(cmp.Compare(a.rows[i].row, b.rows[i].row), cmp.Compare(a.rows[i].step, b.rows[i].step)); c != 0 {
				return c
			}
		}
		return len(b.rows) - len(a.rows)
	})
	return out
}

// skips reports whether b cannot come behind the match a.
func (n *naive) skips(a, b outcome) bool {
	first := b.rows[0].row
	switch n.skip {
	case "next":
		return first == a.rows[0].row
	case "past":
		return first <= a.rows[len(a.rows)-1].row
	case "first", "last":
		var of []int
		for _, x := range a.rows {
			if x.step == n.to {
				of = append(of, x.row)
			}
		}
		return of != nil && (n.skip == "first" && first < of[0] || n.skip == "last" && first < of[len(of)-1])
	}
	return false
}

// find returns matches and, behind "late", those that timed out.
func (n *naive) find() (found, late []string) {
	var matches []outcome
	for _, o := range n.outcomes() {
		if first := o.rows[0].row; first < n.since || first >= n.until || slices.ContainsFunc(matches, func(m outcome) bool {
			return n.skips(m, o) || o.late && len(o.rows) <= len(m.rows) && slices.Equal(o.rows, m.rows[:len(o.rows)])
		}) {
			continue
		}
		var b strings.Builder
		for _, x := range o.rows {
			fmt.Fprintf(&b, "%s:%s ", stepNames[x.step], n.rows[x.row].Name)
		}
		fmt.Fprintf(&b, "at %d", o.second)
		if o.late {
			late = append(late, b.String())
		} else {
			found, matches = append(found, b.String()), append(matches, o)
		}
	}
	return found, late
}

func someWish(r *rand.Rand) (w wish) {
	one := func(of ...string) string { return of[r.IntN(len(of))] }
	for i := range 1 + r.IntN(4) {
		s := wishStep{kinds: one("a", "b", "c", "ab", "bc"), how: one("next", "followed", "followed", "any"), least: 1, most: 1, again: "followed"}
		switch {
		case i > 0 && r.IntN(4) == 0:
			s.not, s.how = true, one("next", "followed")
		case r.IntN(2) == 0:
			s.least = 1 + r.IntN(2)
			s.most = s.least + r.IntN(3)
			if s.most > 1 {
				s.again, s.until = one("next", "followed", "followed", "any"), one("", "", "", "c", "d")
			}
		}
		if !s.not {
			s.optional, s.greedy, s.rising = r.IntN(4) == 0, r.IntN(3) == 0, r.IntN(4) == 0
		}
		w.steps = append(w.steps, s)
	}
	if r.IntN(3) > 0 {
		w.within = 3 + r.IntN(20)
	}
	if w.within == 0 || r.IntN(4) == 0 {
		w.gap = 2 + r.IntN(8)
	}
	w.skip, w.to = one("", "", "next", "past", "first", "last"), r.IntN(len(w.steps))
	return w
}

var lateRows = stream.NewTag[keyed]("late")

// A keyed result is a match with its key and, if it has one, its rule.
type keyed struct {
	Key  int
	Rule change
	Text string
}

// spelled returns how the rows of a match are written, with their steps.
func spelled(m match, steps int) (k keyed) {
	for _, s := range stepNames[:steps] {
		for _, e := range m.Rows(s) {
			k.Key = e.Key
			k.Text += s + ":" + e.Name + " "
		}
	}
	return k
}

func findKeyed(p events, steps int, opts ...pattern.Option[event]) func(*stream.Graph) error {
	return findSpelled(p, func(m match) keyed { return spelled(m, steps) }, opts...)
}

func findSpelled(p events, text func(match) keyed, opts ...pattern.Option[event]) func(*stream.Graph) error {
	return func(g *stream.Graph) error {
		rows := stream.Read(g, "in", gen.Sequence(0, func(int64) event { return event{} }), stream.EventTime(func(e event) time.Time { return e.At }, 10*time.Second))
		found := pattern.Find(stream.KeyBy(rows, func(e event) int { return e.Key }), "found", p, text, append(opts, pattern.TimedOut(lateRows, text))...)
		stream.Discard(found, "out")
		stream.Discard(stream.Map(stream.Side(found, lateRows), "overdue", func(k keyed) keyed { return k }), "none")
		return nil
	}
}

// results returns those of an operator, with their times, for each key and rule.
func results(h *streamtest.Harness, op string) map[keyed][]string {
	out := map[keyed][]string{}
	times := streamtest.Times(h, op)
	for i, k := range streamtest.Rows[keyed](h, op) {
		of := keyed{k.Key, k.Rule, ""}
		out[of] = append(out[of], fmt.Sprintf("%sat %d", k.Text, times[i].Sub(noon)/time.Second))
	}
	return out
}

// Find returns, in its order, what going through all choices of rows does: for any pattern,
// whatever the order in which rows come, at any parallelism, over restarts and with all state
// on disk.
func TestFindIsItsDefinition(t *testing.T) {
	patterns, matches := 0, 0
	for seed := range uint64(600) {
		r := rand.New(rand.NewPCG(seed, 17))
		w := someWish(r)
		p := w.pattern()
		if _, err := stream.Build(nil, findKeyed(p, len(w.steps))); err != nil {
			continue // refused: see TestRefused
		}
		patterns++
		rows := map[int][]event{}
		var all []event
		at, keys := 0, 1+r.IntN(3)
		for i := range 5 + r.IntN(14) {
			at += r.IntN(4)
			k := r.IntN(keys)
			e := event{k, fmt.Sprintf("%c%d", 'a'+r.IntN(4), i), noon.Add(time.Duration(at) * time.Second)}
			rows[k], all = append(rows[k], e), append(all, e)
		}
		splits := []string{"0"}
		byNumber := func(a, b event) int { return number(a) - number(b) }
		var opts []pattern.Option[event]
		if r.IntN(2) == 0 {
			splits, opts = []string{"0", "1", "2"}, append(opts, pattern.OrderBy(byNumber))
		}
		// Rows come up to nine seconds late, those of one time in order unless OrderBy sees to it.
		late := map[int]int{}
		slices.SortStableFunc(all, func(a, b event) int {
			delay := func(e event) int {
				k := int(e.At.Sub(noon) / time.Second)
				if len(splits) > 1 {
					k = 1000 + number(e)
				}
				if _, ok := late[k]; !ok {
					late[k] = r.IntN(9)
				}
				return int(e.At.Sub(noon)/time.Second) + late[k]
			}
			return delay(a) - delay(b)
		})
		options := []streamtest.Option{streamtest.Faults(seed), streamtest.Parallelism([]int{1, 4}[r.IntN(2)]), streamtest.Room(1 + r.IntN(9))}
		if seed%3 == 0 {
			options = append(options, streamtest.EvictAlways())
		}
		h := streamtest.New(t, findKeyed(p, len(w.steps), opts...), nil, options...)
		for i, e := range all {
			h.PushSplit("in", splits[r.IntN(len(splits))], e)
			if i == len(all)/2 {
				h.Rescale([]int{1, 4}[r.IntN(2)])
			}
		}
		h.Drain()
		found, overdue := results(h, "found"), results(h, "overdue")
		for k := range keys {
			n := naive{w, rows[k], 0, len(rows[k])}
			want, wantLate := n.find()
			matches += len(want)
			if of := (keyed{Key: k}); !slices.Equal(found[of], want) || !slices.Equal(overdue[of], wantLate) {
				var names []string
				for _, e := range rows[k] {
					names = append(names, fmt.Sprint(e.Name, "@", e.At.Sub(noon)/time.Second))
				}
				t.Fatalf("seed %d: %v\n%+v\nof %s\n got %q\nwant %q\n timed out %q\n      want %q", seed, p, w, strings.Join(names, " "), found[of], want, overdue[of], wantLate)
			}
		}
		if n := h.State("found"); n != 0 {
			t.Fatalf("seed %d: %v: %d rows of state are left", seed, p, n)
		}
	}
	t.Logf("%d patterns, %d matches", patterns, matches)
	if patterns < 250 || matches < 500 {
		t.Errorf("only %d patterns and %d matches were tried", patterns, matches)
	}
}
