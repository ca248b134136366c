package stream_test

import (
	"cmp"
	"fmt"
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

// A visitSum is what a window says of its rows.
type visitSum struct {
	User       int
	Start, End time.Time
	Rows, IDs  int
	Early      bool
}

// cuts are the windows of a row, from and to, by their definition; sessions and windows of
// rows come of all rows.
type cuts func(at time.Time) [][2]time.Time

func aligned(size, slide, offset time.Duration) cuts {
	return func(at time.Time) (all [][2]time.Time) {
		last := at.Add(-at.Add(-offset).Sub(time.Unix(0, 0)) % slide)
		for s := last; s.Add(size).After(at); s = s.Add(-slide) {
			all = append(all, [2]time.Time{s, s.Add(size)})
		}
		return all
	}
}

func inDays(zone *time.Location) cuts {
	return func(at time.Time) [][2]time.Time {
		y, m, d := at.In(zone).Date()
		s := time.Date(y, m, d, 0, 0, 0, 0, zone)
		return [][2]time.Time{{s, s.AddDate(0, 0, 1)}}
	}
}

func growing(size, step, offset time.Duration) cuts {
	return func(at time.Time) (all [][2]time.Time) {
		s := aligned(size, size, offset)(at)[0][0]
		for end := s.Add(step); !end.After(s.Add(size)); end = end.Add(step) {
			if end.After(at) {
				all = append(all, [2]time.Time{s, end})
			}
		}
		return all
	}
}

// summed are the windows of all rows, by walking over them.
func summed(of cuts, rows []order) (out []visitSum) {
	sums := map[visitSum]visitSum{}
	for _, r := range rows {
		for _, w := range of(r.At) {
			k := visitSum{User: r.User, Start: w[0].UTC(), End: w[1].UTC()}
			sum, ok := sums[k]
			if !ok {
				sum = k
			}
			sum.Rows, sum.IDs = sum.Rows+1, sum.IDs+r.ID
			sums[k] = sum
		}
	}
	return slices.Collect(maps.Values(sums))
}

// dealt are each n rows of a user, in the order in which they came.
func dealt(n int, rows []order) (out []visitSum) {
	open := map[int]visitSum{}
	for _, r := range rows {
		v, ok := open[r.User]
		if !ok {
			v = visitSum{User: r.User, Start: r.At, End: r.At}
		}
		if r.At.Before(v.Start) {
			v.Start = r.At
		}
		if !r.At.Before(v.End) {
			v.End = r.At.Add(time.Microsecond)
		}
		v.Rows, v.IDs = v.Rows+1, v.IDs+r.ID
		open[r.User] = v
		if v.Rows == n {
			out = append(out, v)
			delete(open, r.User)
		}
	}
	return slices.AppendSeq(out, maps.Values(open))
}

// visits are the sessions of all rows, in the order of their times.
func visits(gap time.Duration, rows []order) (out []visitSum) {
	rows = slices.Clone(rows)
	slices.SortFunc(rows, func(a, b order) int { return cmp.Or(a.User-b.User, a.At.Compare(b.At)) })
	for _, r := range rows {
		if n := len(out); n == 0 || out[n-1].User != r.User || r.At.After(out[n-1].End) {
			out = append(out, visitSum{User: r.User, Start: r.At})
		}
		v := &out[len(out)-1]
		v.End, v.Rows, v.IDs = r.At.Add(gap), v.Rows+1, v.IDs+r.ID
	}
	return out
}

// Windows hold what their definition says, in whatever order rows come, at any parallelism,
// over restarts and with all state on disk. The newest result of a window counts, early ones
// grow until then. Rows of several splits, which may be idle, may also be late: then they are
// told apart, and missing from windows that do not overlap. All that holds when rows are added up
// before they are sent, too.
func TestWindowsAreTheirDefinition(t *testing.T) {
	late := stream.NewTag[order]("late")
	earlies, lates, dropped := 0, 0, 0
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	part := testenv.Size(4, 1) // of the runs
	for run := range uint64(280 / part) {
		seed, first := run/2, run%2 == 1
		r := rand.New(rand.NewPCG(seed, 13))
		slide := time.Duration(1+r.IntN(20)) * time.Minute
		size, gap := slide*time.Duration(1+r.IntN(5)), time.Duration(1+r.IntN(40))*time.Minute
		offset := time.Duration(r.IntN(600)) * time.Second
		length := size + slide*time.Duration(r.IntN(3))/4 // often no multiple of the slide
		windows, want := stream.Sliding(length, slide).Offset(offset), func(rows []order) []visitSum { return summed(aligned(length, slide, offset), rows) }
		session, splits := false, 1
		kind := r.IntN(6)
		switch kind {
		case 0:
			session = true
			windows, want = stream.Session(gap), func(rows []order) []visitSum { return visits(gap, rows) }
		case 1:
			windows, want = stream.Days(berlin), func(rows []order) []visitSum { return summed(inDays(berlin), rows) }
		case 2:
			splits = 3
			windows, want = stream.Tumbling(size).Offset(offset), func(rows []order) []visitSum { return summed(aligned(size, size, offset), rows) }
		case 3:
			windows, want = stream.Cumulative(size, slide).Offset(offset), func(rows []order) []visitSum { return summed(growing(size, slide, offset), rows) }
		case 4:
			n := 1 + r.IntN(7)
			windows, want = stream.Rows(n), func(rows []order) []visitSum { return dealt(n, rows) }
		}
		if kind != 4 && r.IntN(2) == 0 {
			windows = windows.Lateness(time.Duration(r.IntN(120)) * time.Minute)
		}
		if kind != 3 && kind != 4 && r.IntN(2) == 0 {
			windows = windows.Early(time.Duration(1+r.IntN(30)) * time.Minute)
		}
		if kind != 3 && kind != 4 && r.IntN(3) == 0 && !first {
			windows = windows.EarlyRows(1 + r.IntN(4))
		}
		uses := []stream.Use{stream.LateTo(late)}
		if first {
			uses = []stream.Use{stream.CombineFirst()}
		}
		if first && (kind == 0 || kind == 4) {
			continue // each row has to be seen
		}
		how := []streamtest.Option{streamtest.Hard(seed)}
		if first && splits > 1 { // a restore forgets what was counted as late
			how = []streamtest.Option{streamtest.Shuffle(seed), streamtest.Parallelism(1 + 3*int(seed%2))}
		}
		h := streamtest.New(t, func(g *stream.Graph) error {
			rows := stream.Read(g, "orders", gen.Sequence(0, func(int64) order { return order{} }), stream.EventTime(func(o order) time.Time { return o.At }, time.Hour).Idle(time.Minute))
			sums := stream.Windowed(stream.KeyBy(rows, func(o order) int { return o.User }), "sums", windows,
				func(s *[2]int, o order) { s[0], s[1] = s[0]+1, s[1]+o.ID },
				func(s *[2]int, more [2]int) { s[0], s[1] = s[0]+more[0], s[1]+more[1] },
				func(p stream.Pane[int], s [2]int) visitSum {
					return visitSum{p.Key, p.Start, p.End, s[0], s[1], p.Early}
				}, uses...)
			stream.Discard(sums, "out")
			if !first {
				stream.Discard(stream.Filter(stream.Side(sums, late), "too late", func(order) bool { return true }), "none")
			}
			return nil
		}, nil, how...)
		now := time.Date(2026, 3, 28, 20, 0, 0, 0, time.UTC) // a day later it is summer time
		var rows []order
		users := 1 + r.IntN(4)
		for range 12 {
			now = now.Add(time.Duration(r.IntN(300)) * time.Minute)
			var some []any
			for range r.IntN(12) {
				at := now.Add(-time.Duration(r.IntN(3600)) * time.Second)
				if len(rows) > 0 && r.IntN(4) == 0 && rows[len(rows)-1].At.After(now.Add(-time.Hour)) {
					at = rows[len(rows)-1].At
				}
				if splits > 1 && r.IntN(8) == 0 {
					at = at.Add(-time.Duration(r.IntN(9)) * time.Hour)
				}
				rows = append(rows, order{len(rows) + 1, r.IntN(users), at})
				some = append(some, rows[len(rows)-1])
			}
			h.PushSplit("orders", fmt.Sprint(r.IntN(splits)), some...)
			if splits > 1 && r.IntN(2) == 0 {
				h.Wait(time.Minute)
			}
		}
		h.Drain()
		newest := map[string]visitSum{}
		for _, s := range streamtest.Rows[visitSum](h, "sums") {
			k := fmt.Sprint(s.User, s.Start)
			switch kind {
			case 3:
				k = fmt.Sprint(s.User, s.Start, s.End)
			case 4:
				k = fmt.Sprint(s.IDs, s)
			}
			if was := newest[k]; !session && was.Rows > s.Rows || s.Early && was.Rows == s.Rows {
				t.Fatalf("seed %d, %v: after %v comes %v", seed, windows, was, s)
			}
			if s.Early {
				earlies++
			}
			if !session || !s.Early { // the start of a session may change
				newest[k] = s
			}
		}
		if first && splits > 1 {
			counted := int(h.Counter("sums", "late_records_dropped_total"))
			dropped += counted
			for _, s := range newest {
				counted += s.Rows
			}
			if counted != len(rows) {
				t.Errorf("seed %d, %v: of %d rows %d are in windows or counted as late", seed, windows, len(rows), counted)
			}
			continue
		}
		if !first {
			for _, o := range streamtest.Rows[order](h, "too late") {
				rows = slices.DeleteFunc(rows, func(r order) bool { return r == o })
				lates++
			}
		}
		got, all := slices.Collect(maps.Values(newest)), want(rows)
		order := func(a, b visitSum) int {
			return cmp.Or(a.User-b.User, a.Start.Compare(b.Start), a.End.Compare(b.End), a.IDs-b.IDs)
		}
		slices.SortFunc(got, order)
		slices.SortFunc(all, order)
		if !slices.Equal(got, all) {
			t.Fatalf("seed %d, %v:\n got %v\nwant %v", seed, windows, got, all)
		}
		if n := h.State("sums"); n != 0 {
			t.Errorf("seed %d, %v: %d rows of state are left", seed, windows, n)
		}
	}
	if earlies < 500/part || lates < 10/part || dropped < 10/part {
		t.Errorf("only %d results are early, and %d and %d rows late", earlies, lates, dropped)
	}
}

// What a window cannot be is said when the job is built.
func TestWindowFaults(t *testing.T) {
	for want, w := range map[string]stream.Window{
		"give Early a time above 0":                  stream.Session(time.Minute).Early(0),
		"early results every 1ns are finer":          stream.Days(time.UTC).Early(1),
		"give EarlyRows 1 or more":                   stream.Tumbling(time.Minute).EarlyRows(0),
		"give EarlyRows at most 65533, or use Early": stream.Tumbling(time.Minute).EarlyRows(65534),
		"lateness -1s is negative":                   stream.Tumbling(time.Minute).Lateness(-time.Second),
		"give Rows 1 or more":                        stream.Rows(0),
		"windows of 9 rows have no lateness":         stream.Rows(9).Lateness(time.Second),
		"cumulative windows of 1h0m0s cannot grow by 7m0s: give a length that is a multiple of the step": stream.Cumulative(time.Hour, 7*time.Minute),
		"cannot grow by 0s": stream.Cumulative(time.Hour, 0),
		"windows of cumulative 1h0m0s by 1m0s have a result for each step": stream.Cumulative(time.Hour, time.Minute).Early(time.Second),
		"session windows have no offset":                                   stream.Session(time.Minute).Offset(1),
		"windows of days need a time zone":                                 stream.Days(nil),
	} {
		_, err := stream.Build(nil, func(g *stream.Graph) error {
			rows := stream.Read(g, "rows", gen.Sequence(0, func(i int64) int64 { return i }))
			stream.Discard(stream.Windowed(stream.KeyBy(rows, func(i int64) int64 { return i }), "sums", w,
				func(a *int64, i int64) { *a += i }, func(a *int64, b int64) { *a += b }, func(_ stream.Pane[int64], a int64) int64 { return a }), "out")
			return nil
		})
		if err == nil || !strings.Contains(err.Error(), `operator "sums": `) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %s", w, err, want)
		}
	}
}
