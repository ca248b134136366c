package streaming

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/streamtest"
)

// A tick is a row of the table ticks. Negative values are null, and at counts seconds.
type tick struct{ id, k, v, w, at int }

const tickColumns = "id BIGINT, k BIGINT, v BIGINT, w BIGINT, ts TIMESTAMP"

var (
	timedTicks    = map[string]testTable{"ticks": {columns: tickColumns, time: "ts", lag: 3 * time.Second}}
	changingTicks = map[string]testTable{"ticks": {columns: tickColumns, mode: plan.Retract}}
)

func tickValue(x int) string {
	if x < 0 {
		return "null"
	}
	return fmt.Sprint(x)
}

func tickTime(at int) string {
	return time.Unix(1_800_000_000+int64(at), 0).UTC().Format(time.DateTime)
}

func (r tick) String() string {
	return strings.Join([]string{tickValue(r.id), tickValue(r.k), tickValue(r.v), tickValue(r.w), tickTime(r.at)}, ",")
}

// randomTicks returns rows with nulls and tied times, which are out of order but not late.
func randomTicks(rng *rand.Rand, n, keys int) (all []tick) {
	at := 0
	for id := range n {
		at += rng.IntN(3) / 2 * (1 + 5*(rng.IntN(12)/11))
		all = append(all, tick{id, rng.IntN(keys) - 1, max(rng.IntN(8)-2, -1), rng.IntN(12) - 1, at + rng.IntN(3)})
	}
	return all
}

// feedTicks pushes rows in portions, restores at another parallelism on the way, and ends the input.
func feedTicks(t *testing.T, seed uint64, text string, rows []tick) *testQuery {
	t.Helper()
	options := []streamtest.Option{streamtest.Parallelism(2)}
	if seed%3 == 0 {
		options = append(options, streamtest.EvictAlways(), streamtest.Room(3))
	}
	q := startQuery(t, text, timedTicks, options...)
	for i, r := range rows {
		if q.push("ticks", r.String()); i == len(rows)/2 {
			q.Rescale(3)
		}
	}
	q.Drain()
	return q
}

// A modelWindow is a random window, which computes its functions from their definitions.
type modelWindow struct {
	timed, descending, nullsLast bool
	total                        bool // id breaks ties
	calls                        []modelCall
}

type modelCall struct {
	function                  string
	n                         int
	ignore, distinct, filters bool
	rows                      bool
	from, to                  int // an offset, or far for UNBOUNDED
}

const far = 1000

func randomWindow(rng *rand.Rand, timed bool) *modelWindow {
	w := &modelWindow{timed: timed, descending: !timed && rng.IntN(2) == 0, nullsLast: rng.IntN(2) == 0, total: rng.IntN(2) == 0}
	functions := []string{"count", "sum", "min", "max", "first_value", "last_value", "nth_value", "rank", "dense_rank"}
	if w.total {
		functions = append(functions, "row_number", "lag", "lead", "lag", "lead")
	}
	if !timed {
		functions = append(functions, "percent_rank", "cume_dist")
	}
	if !timed && w.total {
		functions = append(functions, "ntile")
	}
	for range 1 + rng.IntN(3) {
		c := modelCall{function: functions[rng.IntN(len(functions))], n: 1 + rng.IntN(3), rows: w.total && rng.IntN(4) > 0}
		c.ignore, c.distinct, c.filters = rng.IntN(2) == 0, rng.IntN(4) == 0, rng.IntN(4) == 0
		if c.rows || !w.total {
			a, b := rng.IntN(9)-5, rng.IntN(5)-2
			c.from, c.to = min(a, b), max(a, b)
		}
		if rng.IntN(3) == 0 {
			c.from = -far
		}
		if !timed && rng.IntN(4) == 0 {
			c.to = far
		}
		w.calls = append(w.calls, c)
	}
	return w
}

func (w *modelWindow) query() string {
	order, picked := "w", "v"
	if w.timed {
		order = "ts"
	}
	if w.descending {
		order += " DESC"
	}
	order += map[bool]string{false: " NULLS FIRST", true: " NULLS LAST"}[w.nullsLast]
	if w.total {
		order += ", id"
	} else {
		picked = map[bool]string{false: "nullif(w % 3, 0)", true: "nullif(second(ts) % 3, 0)"}[w.timed] // which tied rows share
	}
	text := "SELECT id"
	for i, c := range w.calls {
		frame := fmt.Sprintf("%s BETWEEN %s AND %s", map[bool]string{false: "RANGE", true: "ROWS"}[c.rows], w.bound(c, c.from), w.bound(c, c.to))
		nulls := map[bool]string{true: " IGNORE NULLS"}[c.ignore]
		call := c.function + "()"
		switch c.function {
		case "count", "sum", "min", "max":
			call = fmt.Sprintf("%s(%sv)%s", c.function, map[bool]string{true: "DISTINCT "}[c.distinct], map[bool]string{true: " FILTER (WHERE id % 3 > 0)"}[c.filters])
		case "first_value", "last_value":
			call = fmt.Sprintf("%s(%s)%s", c.function, picked, nulls)
		case "nth_value":
			call = fmt.Sprintf("nth_value(%s, %d)%s", picked, c.n, nulls)
		case "lag", "lead":
			call, frame = fmt.Sprintf("%s(v, %d, id + 100)%s", c.function, c.n, nulls), ""
		case "ntile":
			call = fmt.Sprintf("ntile(%d)", c.n*c.n)
		}
		text += fmt.Sprintf(", %s OVER (PARTITION BY k ORDER BY %s %s) AS c%d", call, order, frame, i)
	}
	return text + " FROM ticks"
}

func (w *modelWindow) bound(c modelCall, offset int) string {
	size := fmt.Sprint(max(offset, -offset))
	switch {
	case offset == 0:
		return "CURRENT ROW"
	case offset == far || offset == -far:
		size = "UNBOUNDED"
	case w.timed && !c.rows:
		size = "INTERVAL '" + size + "' SECOND"
	}
	return size + map[bool]string{false: " PRECEDING", true: " FOLLOWING"}[offset > 0]
}

// place returns a number that rises with the order. Nulls are further from values than any offset.
func (w *modelWindow) place(r tick) int {
	place := r.w
	switch {
	case w.timed:
		place = r.at
	case r.w < 0:
		place = map[bool]int{false: -100, true: 100}[w.nullsLast]
	case w.descending:
		place = -place
	}
	if w.total {
		return place*10_000 + r.id
	}
	return place
}

func (w *modelWindow) result(all []tick) (lines []string) {
	for _, r := range all {
		rows := slices.DeleteFunc(slices.Clone(all), func(other tick) bool { return other.k != r.k })
		slices.SortFunc(rows, func(a, b tick) int { return cmp.Compare(w.place(a), w.place(b)) })
		line := fmt.Sprint(r.id)
		for _, c := range w.calls {
			line += "," + w.value(c, rows, slices.Index(rows, r))
		}
		lines = append(lines, line)
	}
	slices.Sort(lines)
	return lines
}

func (w *modelWindow) value(c modelCall, rows []tick, i int) string {
	var before, upTo int
	var places, values, picked, shifted []int
	for j, r := range rows {
		distance := w.place(r) - w.place(rows[i])
		if distance < 0 {
			before, places = before+1, append(places, w.place(r))
		}
		if distance <= 0 {
			upTo++
		}
		if (c.function == "lag" && j < i || c.function == "lead" && j > i) && (r.v >= 0 || !c.ignore) {
			shifted = append(shifted, r.v)
		}
		if c.rows {
			distance = j - i
		}
		from, to := c.from, c.to
		if !c.rows && !w.timed && rows[i].w < 0 { // no distance leads away from null
			from, to = from/far*far, to/far*far
		}
		if from != -far && distance < from || to != far && distance > to {
			continue
		}
		if r.v >= 0 && (!c.filters || r.id%3 > 0) && !(c.distinct && slices.Contains(values, r.v)) {
			values = append(values, r.v)
		}
		x := r.v
		if !w.total {
			x = cmp.Or(map[bool]int{false: r.w, true: r.at}[w.timed]%3, -1)
		}
		if x >= 0 || !c.ignore {
			picked = append(picked, x)
		}
	}
	nth := func(of []int, n, otherwise int) string {
		if n < 1 || n > len(of) {
			return tickValue(otherwise)
		}
		return tickValue(of[n-1])
	}
	ratio := func(a, b int) string {
		return column.Scalar{Kind: column.FloatScalar, Real: float64(a) / float64(b)}.Text()
	}
	slices.Sort(values)
	switch c.function {
	case "count":
		return tickValue(len(values))
	case "sum":
		for k := 1; k < len(values); k++ {
			values[k] += values[k-1]
		}
		fallthrough
	case "max":
		return nth(values, len(values), -1)
	case "min":
		return nth(values, 1, -1)
	case "first_value":
		return nth(picked, 1, -1)
	case "last_value":
		return nth(picked, len(picked), -1)
	case "nth_value":
		return nth(picked, c.n, -1)
	case "lag":
		return nth(shifted, len(shifted)+1-c.n, rows[i].id+100)
	case "lead":
		return nth(shifted, c.n, rows[i].id+100)
	case "row_number", "rank":
		return tickValue(before + 1)
	case "dense_rank":
		return tickValue(len(slices.Compact(places)) + 1)
	case "percent_rank":
		return ratio(before, max(len(rows)-1, 1))
	case "cume_dist":
		return ratio(upTo, len(rows))
	}
	var buckets []int // ntile deals the rows out
	for j := range rows {
		buckets = append(buckets, j%(c.n*c.n)+1)
	}
	slices.Sort(buckets)
	return tickValue(buckets[i])
}

func TestChangingOverAgainstItsDefinition(t *testing.T) {
	for seed := range testenv.Seeds(60) {
		rng := rand.New(rand.NewPCG(seed, 1))
		w := randomWindow(rng, false)
		q := startQuery(t, w.query(), changingTicks, streamtest.Parallelism(2), streamtest.Room(1+int(seed%2)*1000))
		var remain []tick
		var changes []string
		for i, r := range randomTicks(rng, 50, 2) {
			changes, remain = append(changes, r.String()), append(remain, r)
			for len(remain) > 0 && rng.IntN(7) < 2 {
				k := rng.IntN(len(remain))
				at := len(changes) - min(rng.IntN(3), len(changes)) // it may overtake its insertion
				changes, remain = slices.Insert(changes, at, "-|"+remain[k].String()), slices.Delete(remain, k, k+1)
			}
			if rng.IntN(4) > 0 && i < 49 {
				continue
			}
			if q.push("ticks", changes...); rng.IntN(8) == 0 {
				q.Rescale(1 + rng.IntN(3))
			}
			if got, want := q.rows(), w.result(remain); !slices.Equal(got, want) {
				t.Fatalf("seed %d: %s\nrows %v\n got %q\nwant %q", seed, w.query(), remain, got, want)
			}
			changes = nil
		}
	}
}

func TestTimedOverAgainstItsDefinition(t *testing.T) {
	for seed := range testenv.Seeds(60) {
		rng := rand.New(rand.NewPCG(seed, 2))
		w, rows := randomWindow(rng, true), randomTicks(rng, 60, 3)
		q := feedTicks(t, seed, w.query(), rows)
		if got, want := q.rows(), w.result(rows); !slices.Equal(got, want) || q.plan.Nodes[len(q.plan.Nodes)-1].Mode != plan.Append {
			t.Fatalf("seed %d: %s\nrows %v\n got %q\nwant %q\n%s", seed, w.query(), rows, got, want, q.plan.Explain())
		}
	}
}
