package stream_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

// A witness tells for each row how far time had come for an operator with the same inputs.
type witness struct{}

type witnessed struct {
	ID        int
	Watermark time.Time
}

func (w *witness) ReceiveLeft(ctx stream.Context[witnessed], o order) {
	ctx.Emit(witnessed{o.ID, ctx.Watermark()})
	ctx.Clear()
}

func (w *witness) ReceiveRight(ctx stream.Context[witnessed], o order) { w.ReceiveLeft(ctx, o) }

// witnessedJob is a job of two scattered sources with a witness beside its operator "op".
func witnessedJob(op func(l, r stream.Keyed[int, order]) stream.Stream[string]) func(*stream.Graph) error {
	return func(g *stream.Graph) error {
		l, r := scattered(g, "left"), scattered(g, "right")
		stream.Discard(op(l, r), "out")
		stream.Discard(stream.Connect(l, r, "witness", func() *witness { return new(witness) }), "none")
		return nil
	}
}

// feedUnruly pushes rows of which some are late to splits that become idle, and returns the watermark
// at which each came.
func feedUnruly(h *streamtest.Harness, seed uint64) (left, right []order, came map[int]time.Time) {
	s := newScatter(seed, true)
	for round := range 10 {
		if left, right = append(left, s.push(h, "left", 8)...), append(right, s.push(h, "right", 8)...); round == 5 {
			h.Checkpoint()
			h.Restart()
		}
	}
	h.Drain()
	came = map[int]time.Time{}
	for _, w := range streamtest.Rows[witnessed](h, "witness") {
		came[w.ID] = w.Watermark
	}
	return left, right, came
}

// With idle splits and late rows, rows in time are joined as by nested loops, and late ones only with
// rows that these would join.
func TestJoinOfUnrulyRows(t *testing.T) {
	lates := 0
	for seed := range testenv.Seeds(24) {
		from, to := -time.Duration(seed%5)*time.Minute, time.Duration(seed%7)*time.Minute
		h := streamtest.New(t, witnessedJob(func(l, r stream.Keyed[int, order]) stream.Stream[string] {
			return stream.Join(l, r, "op", stream.Between(from, to).Full(), func(l, r *order) string { return pair(l, (*payment)(r)) })
		}), nil, harsh(seed)...)
		left, right, came := feedUnruly(h, seed)
		got := streamtest.Rows[string](h, "op")
		late := func(o order) bool { return !o.At.After(came[o.ID]) }
		var want []string
		joined := map[int]bool{}
		for _, l := range left {
			for _, r := range right {
				d, both := r.At.Sub(l.At), fmt.Sprint(l.ID, " ", r.ID)
				if l.User == r.User && d >= from && d <= to && (!late(l) && !late(r) || slices.Contains(got, both)) {
					want, joined[l.ID], joined[r.ID] = append(want, both), true, true
				}
			}
		}
		for i, o := range slices.Concat(left, right) {
			if late(o) {
				lates++
			}
			if !joined[o.ID] && i < len(left) {
				want = append(want, pair(&o, nil))
			} else if !joined[o.ID] {
				want = append(want, pair(nil, (*payment)(&o)))
			}
		}
		sameRows(t, seed, got, want)
		if n := h.State("op"); n != 0 {
			t.Errorf("seed %d: %d rows of state are left", seed, n)
		}
	}
	if lates < 50 {
		t.Errorf("only %d rows were late", lates)
	}
}

// A row is dropped just when the last one of its key that passed is less than the bound before it, and
// time has not passed that bound.
func TestFirstIsItsDefinition(t *testing.T) {
	for seed := range testenv.Seeds(24) {
		within := time.Duration(1+seed%8*3) * time.Minute
		h := streamtest.New(t, witnessedJob(func(l, r stream.Keyed[int, order]) stream.Stream[string] {
			both := stream.KeyBy(stream.Union(l.Stream(), r.Stream()), func(o order) int { return o.User })
			return stream.Map(stream.First(both, "op", within), "ids", func(o order) string { return fmt.Sprint(o.ID) })
		}), nil, harsh(seed)...)
		left, right, came := feedUnruly(h, seed)
		var passed []order
		var want []string
		for _, o := range slices.SortedFunc(slices.Values(slices.Concat(left, right)), func(a, b order) int { return a.ID - b.ID }) {
			repeats := false
			for _, p := range passed {
				if until := p.At.Add(within); p.User == o.User {
					// Keys are forgotten when time moves.
					repeats = o.At.Before(until) && (came[o.ID].Before(until) || came[o.ID].Equal(came[p.ID]))
				}
			}
			if !repeats {
				passed, want = append(passed, o), append(want, fmt.Sprint(o.ID))
			}
		}
		sameRows(t, seed, streamtest.Rows[string](h, "ids"), want)
	}
}

// A row in time meets the newest right one up to its time, of those that came before time had passed it.
// A late one has one result too.
func TestJoinAsOfUnrulyRows(t *testing.T) {
	for seed := range testenv.Seeds(24) {
		h := streamtest.New(t, witnessedJob(func(l, r stream.Keyed[int, order]) stream.Stream[string] {
			return stream.JoinAsOf(l, r, "op", func(l order, r *order) string { return pair(&l, (*payment)(r)) })
		}), nil, harsh(seed)...)
		left, right, came := feedUnruly(h, seed)
		got := streamtest.Rows[string](h, "op")
		var want []string
		for _, l := range left {
			var valid *payment
			for _, r := range right {
				if r.User == l.User && !r.At.After(l.At) && !came[r.ID].After(l.At) && (valid == nil || !r.At.Before(valid.At)) {
					valid = (*payment)(&r)
				}
			}
			row := pair(&l, valid)
			if i := slices.IndexFunc(got, func(s string) bool { return strings.HasPrefix(s, fmt.Sprint(l.ID, " ")) }); i >= 0 && !l.At.After(came[l.ID]) {
				row = got[i]
			}
			want = append(want, row)
		}
		sameRows(t, seed, got, want)
	}
}

// What remains of a running aggregate and of a top-n is that of the rows whose windows were open when they came.
func TestChangesOfUnrulyRows(t *testing.T) {
	const size = 20 * time.Minute
	for seed := range testenv.Seeds(24) {
		late := time.Duration(seed%3) * 15 * time.Minute
		w := stream.Tumbling(size).Lateness(late)
		h := streamtest.New(t, witnessedJob(func(l, r stream.Keyed[int, order]) stream.Stream[string] {
			both := stream.KeyBy(stream.Union(l.Stream(), r.Stream()), func(o order) int { return o.User })
			sums := stream.Aggregate(both, "sums", w, func(n *int, o order) { *n += o.ID }, func(p stream.Pane[int], n int) string { return fmt.Sprint(p.Key, p.Start, " sum ", n) })
			best := stream.TopChanges(both, "best", stream.Best(2, func(a, b order) int { return a.ID%7*1000 + a.ID - b.ID%7*1000 - b.ID }).In(w),
				func(_ stream.Place[int], o order) string {
					return fmt.Sprint(o.User, o.At.Truncate(size), " best ", o.ID)
				})
			return stream.Map(stream.Filter(stream.Union(sums, best), "op", func(stream.Change[string]) bool { return true }), "rows", func(c stream.Change[string]) string { return c.Row })
		}), nil, harsh(seed)...)
		left, right, came := feedUnruly(h, seed)
		ids := map[string][]int{}
		for _, o := range slices.Concat(left, right) {
			if start := o.At.Truncate(size); start.Add(size + late).After(came[o.ID]) {
				ids[fmt.Sprint(o.User, start)] = append(ids[fmt.Sprint(o.User, start)], o.ID)
			}
		}
		var want []string
		for window, in := range ids {
			slices.SortFunc(in, func(a, b int) int { return cmp.Or(a%7-b%7, a-b) })
			sum := 0
			for rank, id := range in {
				if sum += id; rank < 2 {
					want = append(want, fmt.Sprint(window, " best ", id))
				}
			}
			want = append(want, fmt.Sprint(window, " sum ", sum))
		}
		sameRows(t, seed, slices.Collect(maps.Keys(remains(t, streamtest.Rows[stream.Change[string]](h, "op")))), want)
	}
}

// metByArrival is what the windows of a CoGroup hold in the end: rows come in the order of their IDs, and go
// to the windows that are open then. A gap makes sessions.
func metByArrival(size, slide, gap, late time.Duration, rows []order, came map[int]time.Time) (all []visitIDs) {
	for _, o := range slices.SortedFunc(slices.Values(rows), func(a, b order) int { return a.ID - b.ID }) {
		open := func(end time.Time) bool { return end.Add(late).After(came[o.ID]) }
		if gap > 0 {
			merged, others := visitIDs{o.User, o.At, o.At.Add(gap), []int{o.ID}}, []visitIDs(nil)
			for _, w := range all {
				if w.User != o.User || !open(w.End) || w.End.Before(o.At) || w.Start.After(o.At.Add(gap)) {
					others = append(others, w)
					continue
				}
				merged = visitIDs{o.User, slices.MinFunc([]time.Time{w.Start, merged.Start}, time.Time.Compare), slices.MaxFunc([]time.Time{w.End, merged.End}, time.Time.Compare), slices.Concat(w.IDs, merged.IDs)}
			}
			if slices.Sort(merged.IDs); open(merged.End) {
				all = append(others, merged)
			}
			continue
		}
		for start := o.At.Truncate(slide); start.Add(size).After(o.At) && open(start.Add(size)); start = start.Add(-slide) {
			if i := slices.IndexFunc(all, func(w visitIDs) bool { return w.User == o.User && w.Start.Equal(start) }); i >= 0 {
				all[i].IDs = append(all[i].IDs, o.ID)
			} else {
				all = append(all, visitIDs{o.User, start, start.Add(size), []int{o.ID}})
			}
		}
	}
	return all
}

// visitIDs is a window of a user with its rows.
type visitIDs struct {
	User       int
	Start, End time.Time
	IDs        []int
}

// A late row is in just those sliding windows that are open when it comes, and joins the sessions that are.
func TestCoGroupOfUnrulyRows(t *testing.T) {
	for seed := range testenv.Seeds(48) {
		size, slide, gap, late := time.Duration(7+seed)*time.Minute, time.Duration(2+seed%5)*time.Minute, time.Duration(0), time.Duration(seed/4%3)*25*time.Minute
		w := stream.Sliding(size, slide)
		if seed/2%2 == 1 {
			w, gap = stream.Session(slide), slide
		}
		h := streamtest.New(t, witnessedJob(func(l, r stream.Keyed[int, order]) stream.Stream[string] {
			met := stream.CoGroup(l, r, "op", w.Lateness(late), func(p stream.Pane[int], l, r []order) visitIDs {
				v := visitIDs{User: p.Key, Start: p.Start, End: p.End}
				for _, o := range slices.Concat(l, r) {
					v.IDs = append(v.IDs, o.ID)
				}
				slices.Sort(v.IDs)
				return v
			})
			return stream.Map(met, "text", func(visitIDs) string { return "" })
		}), nil, harsh(seed)...)
		left, right, came := feedUnruly(h, seed)
		var got, want []string
		results := streamtest.Rows[visitIDs](h, "op")
		for i, v := range results {
			replaces := func(n visitIDs) bool { return slices.Contains(n.IDs, v.IDs[0]) && (gap > 0 || n.Start.Equal(v.Start)) }
			if late == 0 || !slices.ContainsFunc(results[i+1:], replaces) {
				got = append(got, fmt.Sprint(v))
			}
		}
		for _, v := range metByArrival(size, slide, gap, late, slices.Concat(left, right), came) {
			want = append(want, fmt.Sprint(v))
		}
		sameRows(t, fmt.Sprint("seed ", seed, ", ", w, ", lateness ", late), got, want)
	}
}

// A row in time meets the table that the changes up to its time make, of those that came before time had
// passed it. A late one meets the table as it is when it comes.
func TestJoinTableOfUnrulyRows(t *testing.T) {
	change := func(o order) stream.Change[offer] {
		if o.ID%4 == 0 {
			return stream.Change[offer]{Kind: stream.Delete, Row: offer{o.User, o.ID % 3}}
		}
		return stream.Inserted(offer{o.User, o.ID % 3})
	}
	for seed := range testenv.Seeds(24) {
		h := streamtest.New(t, witnessedJob(func(l, r stream.Keyed[int, order]) stream.Stream[string] {
			return stream.JoinTable(l, stream.KeyBy(stream.Map(r.Stream(), "changes", change), func(c stream.Change[offer]) int { return c.Row.User }), "op", offered)
		}), nil, harsh(seed)...)
		left, right, came := feedUnruly(h, seed)
		var want []string
		for _, l := range left {
			there, before := map[offer]int64{}, len(want)
			for _, r := range right {
				counts := !r.At.After(l.At) && came[r.ID].Before(l.At)
				if !l.At.After(came[l.ID]) {
					counts = r.ID < l.ID && !r.At.After(came[l.ID])
				}
				if counts && r.User == l.User {
					there[change(r).Row] += change(r).Sign()
				}
			}
			for of, n := range there {
				for range n {
					want = append(want, offered(l, &of))
				}
			}
			if len(want) == before {
				want = append(want, offered(l, nil))
			}
		}
		sameRows(t, seed, streamtest.Rows[string](h, "op"), want)
	}
}

// What a late row finds does not depend on which watermarks came before the one that it is behind.
func TestJoinAsOfLateRowAndTheWayOfTime(t *testing.T) {
	at := func(minute int) time.Time { return time.Date(2026, 3, 1, 0, minute, 0, 0, time.UTC) }
	for _, way := range [][]int{{4}, {2, 4}} {
		h := streamtest.New(t, func(g *stream.Graph) error {
			stream.Discard(stream.JoinAsOf(scattered(g, "left"), scattered(g, "right"), "op", func(l order, r *order) string { return pair(&l, (*payment)(r)) }), "out")
			return nil
		}, nil)
		h.Push("left", order{1, 0, at(1)})
		h.Push("right", order{10, 0, at(0)}, order{11, 0, at(3)})
		for _, minute := range way {
			h.Watermark("left", at(minute))
			h.Watermark("right", at(minute))
		}
		h.Push("left", order{2, 0, at(2)})
		h.Drain()
		sameRows(t, way, streamtest.Rows[string](h, "op"), []string{"1 10", "2 10"})
	}
}
