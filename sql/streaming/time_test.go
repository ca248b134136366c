package streaming

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

// second returns a time as a test table has it.
func second(n float64) string {
	return time.UnixMicro(int64(n * 1e6)).UTC().Format("2006-01-02 15:04:05.999999")
}

// timed returns rows whose last value is a time in seconds.
func timed(rows ...string) []string {
	for i, row := range rows {
		var n float64
		at := strings.LastIndex(row, ",") + 1
		if _, err := fmt.Sscan(row[at:], &n); err == nil {
			rows[i] = row[:at] + second(n)
		}
	}
	return rows
}

// inSeconds returns rows in which times are seconds.
func inSeconds(rows []string) string {
	rows = slices.Clone(rows)
	for i, row := range rows {
		values := strings.Split(row, ",")
		for k, value := range values {
			for _, layout := range []string{"2006-01-02 15:04:05", time.RFC3339} {
				if at, err := time.Parse(layout, value); err == nil {
					values[k] = fmt.Sprint(float64(at.UnixMicro()) / 1e6)
				}
			}
		}
		rows[i] = strings.Join(values, ",")
	}
	slices.Sort(rows)
	return strings.Join(rows, " ")
}

var checkouts = map[string]testTable{"checkouts": {columns: "category STRING, price DECIMAL(10,2), ts TIMESTAMP", time: "ts", lag: 30 * time.Second}}

// A window appears when it closes, a late row does not change it, and nothing of it is kept.
func TestRevenuePerMinute(t *testing.T) {
	q := startQuery(t, `SELECT window_start, category, sum(price) AS total
		FROM TABLE(TUMBLE(TABLE checkouts, DESCRIPTOR(ts), INTERVAL '1' MINUTE))
		GROUP BY window_start, window_end, category`, checkouts)
	for _, step := range [][2]string{
		{"a,1.50,10", ""},
		{"a,1.00,80", ""},
		{"a,2.00,59", ""},
		{"b,4.00,91", "0,a,3.50"},
		{"a,8.00,20", "0,a,3.50"},
		{"a,8.00,200", "0,a,3.50 60,a,1.00 60,b,4.00"},
	} {
		if q.push("checkouts", timed(step[0])...); inSeconds(q.rows()) != step[1] {
			t.Fatalf("after %s: got %s, want %s\n%s", step[0], inSeconds(q.rows()), step[1], q.plan.Explain())
		}
	}
}

var clicks = map[string]testTable{
	"clicks": {columns: "k STRING, n BIGINT, ts TIMESTAMP", time: "ts", lag: 5 * time.Second,
		rows: timed("a,1,1", "b,2,4", "a,4,3", "a,8,10", "null,16,12", "a,32,21")},
	"edits": {columns: "k STRING, ts TIMESTAMP", time: "ts", mode: plan.Retract,
		rows: timed("a,1", "a,3", "a,5", "a,null", "a,50", "-|a,3", "b,2", "-|a,50")},
	"names":  {columns: "k STRING, name STRING", rows: []string{"a,ann", "a,abe", "c,cy", "null,nobody"}},
	"prices": {columns: "k STRING, price BIGINT, ts TIMESTAMP", key: []string{"k"}, time: "ts", lag: time.Minute, mode: plan.Retract, rows: timed("a,5,0", "a,7,15", "-|a,5,10", "a,6,3")},
}

func TestTimeQueries(t *testing.T) {
	const now = "WITH c AS (SELECT *, proctime() AS p FROM clicks) "
	for _, c := range [][3]string{ // the query, a part of its plan, and its rows
		{"SELECT window.start, window.end, k, sum(n) FROM clicks GROUP BY window(ts, '10 seconds'), k", "by ts", "0,10,a,5 0,10,b,2 10,20,a,8 10,20,null,16 20,30,a,32"},
		{"SELECT w.start, c FROM (SELECT window(ts, '20 seconds', '10 seconds', '5 seconds') AS w, count(*) AS c FROM clicks GROUP BY w)", "by ts", "-15,3 -5,5 15,1 5,3"},
		{"SELECT window_time(window), count(*) FROM clicks WHERE n > 4 GROUP BY window(ts, 'interval 1 minute')", "by ts", "59.999999,3"},
		{"SELECT session_window.start, session_window.end, sum(n) FROM clicks WHERE k = 'a' GROUP BY k, session_window(ts, '7 seconds')", "sessions", "1,17,13 21,28,32"},
		{"SELECT window.end, max(s) FROM (SELECT window AS w, sum(n) AS s FROM clicks GROUP BY window(ts, '5 seconds')) GROUP BY window(w, '20 seconds')", "windows of 20s", "20,24 40,32"},
		{"SELECT window.end, count(*) FROM (SELECT window(ts, '10 seconds'), k FROM clicks) GROUP BY window", "by ts", "10,3 20,2 30,1"},
		{"WITH w AS (SELECT window, k, sum(n) AS s FROM clicks GROUP BY window(ts, '10 seconds'), k) SELECT a.k, b.k AS other FROM w a JOIN w b ON a.window = b.window AND a.s < b.s", "WindowJoin", "a,null b,a"},
		{"SELECT n, window_start FROM TABLE(HOP(TABLE clicks, DESCRIPTOR(ts), 10s, 4s))", "Windows", "1,0 16,10 32,20 4,0 8,10"},
		{"SELECT window_end, count(*) FROM TABLE(HOP(TABLE clicks, DESCRIPTOR(ts), 10s, 4s)) GROUP BY window_start, window_end", "windows that end", "14,2 24,1 4,2"},
		{"SELECT window_end, k, count(*) FROM TABLE(SESSION(TABLE clicks, DESCRIPTOR(ts), 2s)) GROUP BY window_start, window_end, k", "windows that end", "14,a,1 14,null,1 23,a,1 6,a,2 6,b,1"},
		{"SELECT k, window_start, window_end, count(*) FROM TABLE(SESSION(TABLE edits PARTITION BY k, DESCRIPTOR(ts), 2s)) GROUP BY 1, 2, 3", "retract", "a,1,3,1 a,5,7,1 b,2,4,1"},
		{"SELECT window_end, count(*) FROM TABLE(TUMBLE(TABLE edits, DESCRIPTOR(ts), 4s)) GROUP BY window_start, window_end", "retract", "4,2 8,1"},
		{"SELECT a.n, b.n AS other FROM clicks a JOIN clicks b ON a.k = b.k AND b.ts - a.ts > 0s AND b.ts <= timestampadd(SECOND, 7, a.ts)", "ts#2 <= ts + 7s and ts <= ts#2 - 1µs", "1,4 4,8"},
		{"SELECT n, price FROM clicks c LEFT JOIN prices FOR SYSTEM_TIME AS OF c.ts AS p ON c.k = p.k", "TemporalJoin", "1,5 16,null 2,null 32,7 4,6 8,null"},
		{"WITH p AS (SELECT k, price FROM prices WHERE price <> 6) SELECT n, price FROM clicks c JOIN p FOR SYSTEM_TIME AS OF c.ts USING (k)", "TemporalJoin", "1,5 32,7"},
		{"SELECT n, CURRENT_WATERMARK(ts) FROM clicks WHERE CURRENT_WATERMARK(ts) IS NULL OR n > 8", "CurrentWatermark", "1,null 16,5 32,7"},
		{now + "SELECT n, name FROM c LEFT JOIN names FOR SYSTEM_TIME AS OF p ON c.k = names.k AND (n > 8 OR name = 'abe') WHERE n <> 4", "LookupJoin", "1,abe 16,null 2,null 32,abe 32,ann 8,abe"},
		{now + "SELECT window_end, count(*) FROM TABLE(TUMBLE((SELECT c.ts FROM c JOIN names FOR SYSTEM_TIME AS OF p USING (k)), DESCRIPTOR(ts), 20s)) GROUP BY window_end", "by ts", "20,6 40,2"},
		{now + "SELECT n FROM c QUALIFY row_number() OVER (PARTITION BY k ORDER BY p) = 1", "FirstRow", "1 16 2"},
		{now + "SELECT n FROM c QUALIFY row_number() OVER (PARTITION BY k ORDER BY p DESC) = 1", "FirstRow", "16 2 32"},
	} {
		for _, d := range []dialect.Dialect{dialect.Spark, dialect.Flink} {
			text, nodes := withIntervals(c[0]), map[string]*plan.Node{}
			for name, table := range clicks {
				nodes[name] = table.node(t, name)
			}
			plan, err := Query(text, nodes, d, optimize.Options{})
			if err != nil {
				t.Errorf("%s\n%v", text, err)
				continue
			}
			q := startPlan(t, plan, clicks)
			for _, name := range slices.Sorted(maps.Keys(clicks)) {
				for _, row := range clicks[name].rows {
					q.push(name, row)
				}
			}
			if q.Drain(); inSeconds(q.rows()) != c[2] || !strings.Contains(plan.Explain(), c[1]) {
				t.Errorf("%s\n got %s\nwant %s, with %q in\n%s", text, inSeconds(q.rows()), c[2], c[1], plan.Explain())
			}
		}
	}
}

// The mark ^ is the position of the mistake.
func TestRefusedTimeQueries(t *testing.T) {
	const from = "SELECT * FROM TABLE("
	for text, want := range map[string]string{
		from + "^TUMBLE(TABLE clicks, DESCRIPTOR(ts)))":                                    "SIZE is missing",
		from + "TUMBLE(TABLE clicks, DESCRIPTOR(^n), 1s))":                                 "need a timestamp",
		from + "TUMBLE(TABLE clicks, ^ts, 1s))":                                            "write DESCRIPTOR",
		from + "TUMBLE(TABLE clicks, DESCRIPTOR(ts), ^INTERVAL '1' MONTH))":                "date_trunc",
		from + "TUMBLE(TABLE clicks, DESCRIPTOR(ts), ^0s))":                                "must be positive",
		from + "HOP(TABLE clicks, DESCRIPTOR(ts), 1s, ^GAP => 2s))":                        "unknown or repeated",
		from + "HOP(TABLE clicks, DESCRIPTOR(^ts), 1s, 2000000s))":                         "the limit is 1000000",
		from + "CUMULATE(TABLE clicks, DESCRIPTOR(^ts), 2s, 5s))":                          "multiple of the step",
		"SELECT ^TUMBLE_END(ts, 2s) FROM clicks GROUP BY TUMBLE(ts, 1s)":                   "must repeat the arguments",
		"SELECT ^TUMBLE_END(ts, 2s) FROM clicks":                                           "an item of GROUP BY",
		"SELECT 1 FROM clicks GROUP BY session_window(ts, ^k)":                             "constant interval",
		"SELECT 1 FROM clicks GROUP BY TUMBLE(ts, 1s), ^TUMBLE(ts, 2s)":                    "only one window",
		"SELECT 1 FROM clicks c JOIN ^names FOR SYSTEM_TIME AS OF ts USING (k)":            "a primary key and a watermark",
		"SELECT 1 FROM edits e JOIN ^prices FOR SYSTEM_TIME AS OF e.ts USING (k)":          "rows that are only added",
		"SELECT 1 FROM clicks c JOIN ^prices FOR SYSTEM_TIME AS OF c.ts ON n = price":      "add one for k",
		"SELECT 1 FROM clicks c FULL JOIN ^prices FOR SYSTEM_TIME AS OF c.ts ON n = price": "INNER or a LEFT",
	} {
		text = withIntervals(text)
		_, err := planQuery(t, strings.Replace(text, "^", "", 1), clicks)
		if got, ok := errors.AsType[*syntax.Error](err); !ok || !strings.Contains(got.Message, want) || got.Column != strings.Index(text, "^")+1 {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

func TestWindowsOfProcessingTime(t *testing.T) {
	for _, text := range []string{
		"SELECT k, count(*) FROM TABLE(TUMBLE(TABLE c, DESCRIPTOR(p), 10s)) GROUP BY window_start, window_end, k",
		"SELECT k, count(*) FROM TABLE(TUMBLE(TABLE c, DESCRIPTOR(p), 10s)) WHERE p >= window_start GROUP BY window_start, window_end, k",
		"SELECT k, count(*) FROM c GROUP BY k, SESSION(p, 5s)",
	} {
		q := startQuery(t, withIntervals("WITH c AS (SELECT k, proctime() AS p FROM names) "+text), clicks)
		q.push("names", "a,x", "a,y")
		q.Wait(4 * time.Second)
		before := q.rows()
		q.Wait(7 * time.Second)
		if q.push("names", "a,z"); before != nil || inSeconds(q.rows()) != "a,2" {
			t.Errorf("%s: got %v before the end of the window, and %v after it", text, before, q.rows())
		}
	}
}

func TestUpdateModeShowsOpenWindows(t *testing.T) {
	plan, err := Query(withIntervals("SELECT window_end, sum(n) FROM TABLE(TUMBLE(TABLE clicks, DESCRIPTOR(ts), 10s)) GROUP BY window_start, window_end"),
		map[string]*plan.Node{"clicks": clicks["clicks"].node(t, "clicks")}, dialect.Spark, optimize.Options{Update: true})
	if err != nil {
		t.Fatal(err)
	}
	q := startPlan(t, plan, clicks)
	for _, step := range [][2]string{{"a,1,1", "10,1"}, {"a,2,14", "10,1 20,2"}, {"a,4,9", "10,5 20,2"}, {"a,8,15", "10,5 20,10"}, {"a,16,9", "10,5 20,10"}} {
		if q.push("clicks", timed(step[0])...); inSeconds(q.rows()) != step[1] {
			t.Fatalf("after %s: got %s, want %s", step[0], inSeconds(q.rows()), step[1])
		}
	}
}

func TestOrderByEventTime(t *testing.T) {
	q := startQuery(t, "SELECT n FROM clicks ORDER BY ts, n DESC", clicks, streamtest.Parallelism(2))
	for _, row := range timed("a,1,5", "a,2,3", "a,3,5", "a,4,20", "a,5,2", "a,6,18") {
		q.push("clicks", row)
	}
	q.Drain()
	if got := fmt.Sprint(streamtest.Rows[stream.Change[string]](q.Harness, "result")); strings.ReplaceAll(got, stream.Insert.String()+" ", "") != "[{2} {3} {1} {6} {4}]" {
		t.Errorf("got %s", got)
	}
}

// Many rows of one key are stored in chunks, and their results are emitted in portions.
func TestJoinsInTimeWithAHotKey(t *testing.T) {
	events := testTable{columns: "k BIGINT, id BIGINT, ts TIMESTAMP", time: "ts", lag: 300 * time.Second}
	versions := events
	versions.key = []string{"k"}
	tables := map[string]testTable{"a": events, "b": versions}
	for text, want := range map[string]string{
		"a FULL JOIN b ON a.k = b.k AND b.ts BETWEEN a.ts AND a.ts + 1s AND a.id <> 0": "1001,1000,399",
		"a LEFT JOIN b FOR SYSTEM_TIME AS OF a.ts ON a.k = b.k":                        "1000,1000,1000",
	} {
		q := startQuery(t, withIntervals("SELECT count(*), count(a.id), count(b.id) FROM "+text), tables, streamtest.Room(7))
		for part := range 4 {
			var left, right []string
			for i := part * 250; i < (part+1)*250; i++ {
				left = append(left, fmt.Sprint("1,", i, ",", i))
			}
			for i := part * 250; i < (part+1)*250; i += 5 {
				right = append(right, fmt.Sprint("1,", i, ",", i))
			}
			q.push("a", timed(left...)...)
			q.push("b", timed(right...)...)
			q.Rescale(1 + part%2)
		}
		if q.Drain(); inSeconds(q.rows()) != want {
			t.Errorf("%s: got %s, want %s", text, q.rows(), want)
		}
	}
}

// The TTL frees what no watermark does.
func TestTimeToLiveOfOperatorsInTime(t *testing.T) {
	for text, want := range map[string]string{
		"SELECT n FROM clicks QUALIFY row_number() OVER (PARTITION BY k ORDER BY ts) = 1":                           "1 4",
		"SELECT b.n FROM clicks a JOIN clicks b ON a.k = b.k AND b.ts < a.ts":                                       "1",
		"SELECT window_end FROM TABLE(SESSION((SELECT CAST(ts AS DATE) + 0s AS d FROM clicks), DESCRIPTOR(d), 1s))": "1 1 1",
	} {
		plan, err := planQuery(t, withIntervals(text), clicks)
		if err != nil {
			t.Fatal(err)
		}
		plan.TTL = time.Hour
		q := startPlan(t, plan, clicks)
		q.push("clicks", timed("a,1,1", "a,2,10")...)
		q.Watermark("clicks", time.Unix(20, 0))
		q.Wait(2 * time.Hour)
		for _, n := range plan.Nodes {
			if n.State().Keeps != "" && q.State(n.Name) > 0 {
				t.Errorf("%s: %s keeps state", text, n.Name)
			}
		}
		q.push("clicks", timed("a,4,30")...)
		if q.Drain(); inSeconds(q.rows()) != want {
			t.Errorf("%s: got %s, want %s", text, inSeconds(q.rows()), want)
		}
	}
}
