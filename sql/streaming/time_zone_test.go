package streaming

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

var sales = map[string]testTable{"sales": {columns: "n BIGINT, ts TIMESTAMP", time: "ts"}}

func startInZone(t *testing.T, zone, text string, o optimize.Options) *testQuery {
	t.Helper()
	scope := dialect.Scope{Settings: dialect.Settings{Zone: zone}}
	p, err := QueryIn(QueryScope{Scope: scope}, withIntervals(text), map[string]*plan.Node{"sales": sales["sales"].node(t, "sales")}, o)
	if err != nil {
		t.Fatalf("%s\n%v", text, err)
	}
	return startPlan(t, p, sales)
}

// watchedWindows finds the windows between two times by reading a clock every quarter of an hour. All are seconds.
func watchedWindows(zone *time.Location, from, to, size, slide, step int64) (windows [][2]int64) {
	const tick = 900
	reached, latest := map[int64]int64{}, from-86_400 // when the clock first showed a time, or passed it
	for at := from; at < to; at += tick {
		for _, offset := time.Unix(at, 0).In(zone).Zone(); latest < at+int64(offset); latest += tick {
			reached[latest+tick] = at
		}
	}
	for shown, start := range reached {
		if shown%slide != 0 || reached[shown+slide] == start {
			continue
		}
		end := reached[shown+size]
		windows = append(windows, [2]int64{start, end})
		for n := step; step > 0 && n < 2*size; n += step {
			stepEnd := reached[shown+n]
			if step <= 3600 {
				stepEnd = start + n
			}
			if stepEnd < end && !slices.Contains(windows, [2]int64{start, stepEnd}) {
				windows = append(windows, [2]int64{start, stepEnd})
			}
		}
	}
	return windows
}

// Each window has the rows between its local bounds, and appears exactly when the watermark reaches its end.
func TestWindowsInLocalTime(t *testing.T) {
	const hour, day = 3600, 86_400
	r := rand.New(rand.NewPCG(1, 2))
	for i, change := range []string{
		"Europe/Oslo 2026-03-29", "Europe/Oslo 2026-10-25", "Australia/Lord_Howe 2026-04-05",
		"America/Santiago 2026-09-06", "America/Havana 2026-11-01", "Pacific/Apia 2011-12-30",
	} {
		name, date, _ := strings.Cut(change, " ")
		zone := dialect.Settings{Zone: name}.Location()
		around, err := time.Parse(time.DateOnly, date)
		if err != nil {
			t.Fatal(err)
		}
		for k, w := range []struct{ size, slide, step int64 }{
			{day, day, 0}, {7 * hour, 7 * hour, 0}, {2 * day, day, 0}, {day, hour, 0}, {day, day, hour}, {day, day, 2 * hour},
		} {
			call := fmt.Sprintf("HOP(TABLE sales, DESCRIPTOR(ts), %ds, %ds)", w.slide, w.size)
			if w.step != 0 {
				call = fmt.Sprintf("CUMULATE(TABLE sales, DESCRIPTOR(ts), %ds, %ds)", w.step, w.size)
			}
			// These choose the operators: two phases, one phase, copies of the rows, and open windows.
			way := (i + k) % 4
			sum := [...]string{"sum(n)", "sum(DISTINCT n)", "sum(if(ts < window_end, n, 0))", "sum(n)"}[way]
			text := "SELECT bigint(window_start), bigint(window_end), " + sum + " FROM TABLE(" + call + ") GROUP BY window_start, window_end"
			q := startInZone(t, name, text, optimize.Options{Update: way == 3})
			windows := watchedWindows(zone, around.Unix()-7*day, around.Unix()+9*day, w.size, w.slide, w.step)
			sums, at := map[[2]int64]int64{}, around.Unix()-day
			for n := range int64(40) {
				at += (1 + r.Int64N(6)) * 1800
				now := at - r.Int64N(2)
				q.push("sales", fmt.Sprint(n+1, ",", second(float64(now))))
				if n == 12 {
					q.Rescale(2)
				}
				var want []string
				for _, bounds := range windows {
					if bounds[0] <= now && now < bounds[1] {
						sums[bounds] += n + 1
					}
					if sums[bounds] > 0 && (bounds[1] <= now || way == 3) {
						want = append(want, fmt.Sprint(bounds[0], ",", bounds[1], ",", sums[bounds]))
					}
				}
				if slices.Sort(want); !slices.Equal(q.rows(), want) {
					t.Fatalf("%s at %d in %s:\n got %v\nwant %v", text, now, name, q.rows(), want)
				}
			}
		}
	}
}

// Arithmetic in local time keeps the operators that the watermark frees. Oslo's 25 October 2026 has 25 hours.
func TestTimeAttributesInLocalTime(t *testing.T) {
	for _, c := range [][3]string{ // the query, a part of its plan, and its rows
		{"SELECT a.n, b.n AS m FROM sales a JOIN sales b ON b.ts > a.ts AND b.ts <= a.ts + 86400s", "25h0m0s", "1,2 2,3"},
		{"SELECT a.n, b.n AS m FROM sales a JOIN sales b ON b.ts - a.ts BETWEEN 1s AND 86400s", "25h0m0s", "1,2 2,3"},
		{"SELECT sum(n) FROM (SELECT n, ts + 86400s AS due FROM sales) GROUP BY TUMBLE(due, 86400s)", "Oslo by", "1 5"},
	} {
		q := startInZone(t, "Europe/Oslo", c[0], optimize.Options{})
		for _, row := range []string{"1,2026-10-24 10:00:00", "2,2026-10-25 11:00:00", "3,2026-10-25 11:00:01"} {
			q.push("sales", row)
		}
		if q.Drain(); inSeconds(q.rows()) != c[2] || !strings.Contains(q.plan.Explain(), c[1]) {
			t.Errorf("%s\n got %s\nwant %s, with %q in\n%s", c[0], q.rows(), c[2], c[1], q.plan.Explain())
		}
	}
}
