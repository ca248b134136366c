package streaming

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/flink"
	"github.com/weirstream/weir/internal/flink/flinktest"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/streamtest"
)

// A timeCase is a temporal query with random lengths over a random history.
type timeCase struct {
	timeQuery
	seed   uint64
	events []flink.Row
}

// A timeQuery is a text in which {2|3} is one of those parts at random, and 5s an interval.
type timeQuery struct {
	text  string
	uses  string // an operator that its plan must have
	flags timeFlags
}

type timeFlags uint8

const (
	withLate  timeFlags = 1 << iota // its input has late rows
	noTies                          // no two rows of its input have one time, so that there are no ties
	keepsKeys                       // some state is never freed
)

// The times are whole seconds, so that many are on the bounds of windows. The watermarks never are.
const timeTestLag = 2500 * time.Millisecond

const (
	anyWindow = "TABLE({TUMBLE(TABLE a, DESCRIPTOR(ts), 5s)|TUMBLE(TABLE a, DESCRIPTOR(ts), 4s, {1s|-3s})|HOP(TABLE a, DESCRIPTOR(ts), 2s, 6s)|CUMULATE(TABLE a, DESCRIPTOR(ts), 3s, 9s)})"
	twoSides  = "(SELECT * FROM TABLE(TUMBLE(TABLE a, DESCRIPTOR(ts), 4s))) l %s JOIN (SELECT * FROM TABLE(TUMBLE(TABLE b, DESCRIPTOR(ts), 4s))) r"
	oneWindow = "l.window_start = r.window_start AND l.window_end = r.window_end"
	near      = "{b.ts BETWEEN a.ts - 1s AND a.ts + 2s|a.ts < b.ts AND a.ts + 3s > b.ts|b.ts + 1s <= a.ts AND b.ts >= a.ts - 4s|a.ts = b.ts}"
	byWindow  = " GROUP BY window_start, window_end"
)

var timeQueries = []timeQuery{
	{"SELECT window_start, window_end, k, count(*), sum(v), min(v) FROM TABLE(TUMBLE(TABLE a, DESCRIPTOR(ts), {3s|5s}, {0s|2s|-1s}))" + byWindow + ", k", "by ts", withLate},
	{"SELECT window_start, window_time, max(v) FROM TABLE(HOP(DATA => TABLE a, TIMECOL => DESCRIPTOR(ts), SLIDE => 2s, SIZE => {4s|6s}))" + byWindow + ", window_time", "by ts", withLate},
	{"SELECT window_start, window_end, k, count(DISTINCT v) FROM TABLE(CUMULATE(TABLE a, DESCRIPTOR(ts), {2s|4s}, 8s))" + byWindow + ", k", "by ts", withLate},
	{"SELECT window_start, window_end, k, count(*), sum(v) FROM TABLE(SESSION(TABLE a PARTITION BY k, DESCRIPTOR(ts), {1s|2s}))" + byWindow + ", k", "by ts", withLate},
	{"SELECT window_end, k, count(DISTINCT v) FILTER (WHERE id > 9) FROM " + anyWindow + " WHERE v <> 1" + byWindow + ", ROLLUP (k)", "by ts", withLate},
	{"SELECT window_end, count(*) FROM " + anyWindow + " WHERE ts > window_start" + byWindow, "windows that end", 0},
	{"SELECT id, window_start, window_end, window_time FROM " + anyWindow + " WHERE k = 1", "Windows", 0},
	{"SELECT id, window_start, window_end FROM TABLE(SESSION(TABLE a PARTITION BY k, DESCRIPTOR(ts), 2s))", "Windows", 0},
	{"SELECT k, TUMBLE_START(ts, 4s), TUMBLE_ROWTIME(ts, 4s), count(*) FROM a GROUP BY TUMBLE(ts, 4s), k", "by ts", withLate},
	{"SELECT HOP_START(ts, 3s, 7s), HOP_END(ts, 3s, 7s), sum(v) FROM a GROUP BY HOP(ts, 3s, 7s)", "by ts", withLate},
	{"SELECT k + 1, SESSION_START(ts, 2s), SESSION_END(ts, 2s), count(*) FROM a GROUP BY k + 1, SESSION(ts, 2s)", "by ts", withLate},
	{"WITH c AS (SELECT window_time AS t, k, sum(v) AS s FROM TABLE(TUMBLE(TABLE a, DESCRIPTOR(ts), 2s))" + byWindow + ", window_time, k) " +
		"SELECT window_start, max(s), count(*) FROM TABLE({TUMBLE(TABLE c, DESCRIPTOR(t), 6s)|HOP(TABLE c, DESCRIPTOR(t), 3s, 6s)})" + byWindow, "windows of 6s", withLate},
	{"SELECT window_end, id, n FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY window_start, window_end ORDER BY v DESC, id) AS n FROM " + anyWindow + ") WHERE n <= 2", "TopN", withLate},
	{"SELECT window_end, c, n FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY window_start, window_end ORDER BY c DESC) AS n FROM " +
		"(SELECT window_start, window_end, k, count(*) AS c FROM " + anyWindow + byWindow + ", k)) WHERE n <= 2", "TopN", withLate},
	{"SELECT window_end, id FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY window_start, window_end, k ORDER BY ts {ASC|DESC}) AS n FROM TABLE(TUMBLE(TABLE a, DESCRIPTOR(ts), 6s))) WHERE n = 1", "TopN", withLate | noTies},
	{"SELECT l.id, r.id AS other FROM " + fmt.Sprintf(twoSides, "") + " ON l.k = r.k AND l.v <= r.v AND " + oneWindow, "WindowJoin", withLate},
	{"SELECT l.id, r.id AS other FROM " + fmt.Sprintf(twoSides, "{LEFT|RIGHT}") + " ON l.k = r.k AND " + oneWindow, "WindowJoin", withLate},
	{"SELECT l.id, r.id AS other FROM " + fmt.Sprintf(twoSides, "FULL") + " ON l.k = r.k AND l.v < r.v AND " + oneWindow, "WindowJoin", withLate},
	{"SELECT id FROM TABLE(TUMBLE(TABLE a, DESCRIPTOR(ts), 3s)) l WHERE EXISTS (SELECT * FROM TABLE(TUMBLE(TABLE b, DESCRIPTOR(ts), 3s)) r WHERE l.k = r.k AND " + oneWindow + ")", "WindowJoin semi", withLate},
	{"SELECT id FROM TABLE(TUMBLE(TABLE a, DESCRIPTOR(ts), 3s)) l WHERE NOT EXISTS (SELECT * FROM TABLE(TUMBLE(TABLE b, DESCRIPTOR(ts), 3s)) r WHERE l.k = r.k AND " + oneWindow + ")", "WindowJoin anti", withLate},
	{"WITH c AS (SELECT window_start, window_end, k, count(*) AS n FROM " + anyWindow + byWindow + ", k) SELECT l.window_end, l.k, l.n FROM c l JOIN " +
		"(SELECT window_start, window_end, max(n) AS most FROM c" + byWindow + ") r ON " + oneWindow + " AND l.n >= r.most", "Contenders", withLate},
	{"SELECT id, e FROM a JOIN (SELECT {max|min}(v) AS m, window_end AS e FROM TABLE(TUMBLE(TABLE a, DESCRIPTOR(ts), 3s))" + byWindow + ") ON v = m WHERE ts BETWEEN e - 3s AND e", "Contenders", 0},
	{"SELECT a.id, b.id AS other FROM a, b WHERE a.k = b.k AND a.v <> b.v AND " + near, "IntervalJoin", 0},
	{"SELECT a.id, b.id AS other FROM a {LEFT|RIGHT} JOIN b ON a.k = b.k AND " + near, "IntervalJoin", 0},
	{"SELECT a.id, b.id AS other FROM a FULL JOIN b ON a.k = b.k AND a.v < b.v AND " + near, "IntervalJoin", 0},
	{"SELECT id FROM a WHERE EXISTS (SELECT * FROM b WHERE a.k = b.k AND " + near + ")", "IntervalJoin semi", 0},
	{"SELECT id FROM a WHERE NOT EXISTS (SELECT * FROM b WHERE a.k = b.k AND " + near + ")", "IntervalJoin anti", 0},
	{"SELECT a.id, b.id AS other FROM a {|LEFT} JOIN b ON a.k = b.k AND b.ts BETWEEN a.ts AND a.expires", "IntervalJoin", 0},
	{"SELECT a.id, b.id AS other FROM a {|LEFT} JOIN b ON a.k = b.k AND a.v = b.v AND b.ts < a.ts + 1s", "IntervalJoin", keepsKeys},
	{"WITH j AS (SELECT a.ts, b.v FROM a {|LEFT} JOIN b ON a.k = b.k AND b.ts BETWEEN a.ts - 1s AND a.ts + {2s|7s}) " +
		"SELECT window_start, count(*), sum(v) FROM TABLE(TUMBLE(TABLE j, DESCRIPTOR(ts), 2s))" + byWindow, "by ts", 0},
	{"SELECT a.id, p.id AS other FROM a {|LEFT} JOIN p FOR SYSTEM_TIME AS OF a.ts ON a.k = p.k", "TemporalJoin", keepsKeys},
	{"SELECT a.id, p.id AS other FROM a LEFT JOIN p FOR SYSTEM_TIME AS OF a.ts ON a.k = p.k AND a.v < p.v", "TemporalJoin", keepsKeys},
	{"SELECT a.id, latest.id AS other FROM a {|LEFT} JOIN latest FOR SYSTEM_TIME AS OF a.ts ON a.k = latest.k WHERE a.k > 0 AND latest.v IS DISTINCT FROM 1", "TemporalJoin", keepsKeys | noTies},
	{"WITH j AS (SELECT a.ts, p.v FROM a JOIN p FOR SYSTEM_TIME AS OF a.ts ON a.k = p.k) SELECT window_end, sum(v) FROM TABLE(TUMBLE(TABLE j, DESCRIPTOR(ts), 3s))" + byWindow, "by ts", keepsKeys},
	{"SELECT id FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY k, v ORDER BY ts) AS n FROM a) WHERE n = 1", "FirstRow", withLate | noTies | keepsKeys},
}

const latestView = "SELECT id, k, v, ts FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY k ORDER BY ts DESC) AS n FROM b) WHERE n = 1"

var (
	choicePattern  = regexp.MustCompile(`\{[^{}]*\}`)
	secondsPattern = regexp.MustCompile(`(-?\b\d+)s\b`)
)

// withIntervals replaces 5s by the interval.
func withIntervals(text string) string {
	return secondsPattern.ReplaceAllString(text, "INTERVAL '$1' SECOND")
}

func newTimeCase(seed uint64, number int) timeCase {
	rng := rand.New(rand.NewPCG(seed, uint64(number)))
	c := timeCase{timeQuery: timeQueries[number], seed: seed}
	for choicePattern.MatchString(c.text) {
		c.text = choicePattern.ReplaceAllStringFunc(c.text, func(choice string) string {
			parts := strings.Split(choice[1:len(choice)-1], "|")
			return parts[rng.IntN(len(parts))]
		})
	}
	c.text = withIntervals(c.text)
	tables := []string{"a"}
	for name, pattern := range map[string]string{"b": `\b(b|latest)\b`, "p": `\bp\b`} {
		if regexp.MustCompile(pattern).MatchString(c.text) {
			tables = append(tables, name)
		}
	}
	orNull := func(n int) any { return []any{nil, n}[min(n, 1)] }
	current := map[int][]any{} // the rows of p. A delete repeats its row, because Flink takes that row's time.
	for id := range 30 * len(tables) {
		at := float64(100 + id/(2*len(tables)) + id/25*3 + rng.IntN(3))
		if c.flags&withLate != 0 && rng.IntN(6) == 0 {
			at -= float64(2 + rng.IntN(6))
		}
		if c.flags&noTies != 0 {
			at += float64(id) / 500
		}
		row := flink.Row{Table: tables[rng.IntN(len(tables))], Values: []any{id, orNull(rng.IntN(4)), orNull(rng.IntN(5)), second(at), second(at + float64(rng.IntN(6)-1))}}
		if row.Table == "p" {
			key := 1 + rng.IntN(3)
			if row.Values[1], row.Kind = key, flink.UpdateAfter; current[key] != nil && rng.IntN(4) == 0 {
				row.Values, row.Kind, current[key] = current[key], flink.Delete, nil
			} else {
				current[key] = row.Values
			}
		}
		c.events = append(c.events, row)
	}
	return c
}

func (c timeCase) script() flink.Script {
	const columns = "(id BIGINT, k BIGINT, v BIGINT, ts TIMESTAMP(3), expires TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '2.5' SECOND"
	const with = ") WITH ('connector' = 'rows')"
	return flink.Script{Rows: c.events, Statements: []string{
		"CREATE TABLE a " + columns + with, "CREATE TABLE b " + columns + with, "CREATE TABLE p " + columns + ", PRIMARY KEY (k) NOT ENFORCED" + with,
		"CREATE VIEW latest AS " + latestView, c.text,
	}}
}

// start feeds the history row by row, with a restore at another parallelism on the way.
func (c timeCase) start(t *testing.T, timeColumn string, o optimize.Options) *testQuery {
	t.Helper()
	events := testTable{columns: "id BIGINT, k BIGINT, v BIGINT, ts TIMESTAMP, expires TIMESTAMP", time: timeColumn, lag: timeTestLag}
	prices := events
	prices.key, prices.mode = []string{"k"}, plan.Retract
	tables, nodes := map[string]testTable{"a": events, "b": events, "p": prices}, map[string]*plan.Node{}
	for name, table := range tables {
		nodes[name] = table.node(t, name)
	}
	text := c.text
	if strings.Contains(text, "latest") {
		text = "WITH latest AS (" + latestView + ") " + text
	}
	plan, err := Query(text, nodes, dialect.Spark, o)
	if err != nil {
		t.Fatalf("%s\n%v", text, err)
	}
	options := []streamtest.Option{streamtest.Parallelism(1 + int(c.seed%2))}
	if c.seed%3 == 0 {
		options = append(options, streamtest.EvictAlways())
	}
	q := startPlan(t, plan, tables, options...)
	for i, row := range c.events {
		line := joinValues(row.Values)
		if row.Kind == flink.Delete {
			line = "-|" + line
		}
		if q.push(row.Table, line); i == len(c.events)/2 {
			q.Rescale(3)
		}
	}
	return q
}

func joinValues(values []any) string {
	texts := make([]string, len(values))
	for i, v := range values {
		if texts[i] = "null"; v != nil {
			texts[i] = fmt.Sprint(v)
		}
	}
	return strings.Join(texts, ",")
}

// rowsOf returns the final rows of Flink's answer.
func (c timeCase) rowsOf(t *testing.T, answer flink.Result) (rows []string) {
	t.Helper()
	final, err := answer.Final()
	if err != nil || answer.Error != "" {
		t.Fatalf("%s\nFlink: %v %s", c.text, err, answer.Error)
	}
	for _, row := range final {
		rows = append(rows, joinValues(row))
	}
	return rows
}

// joinLatest computes the query of timeQueries that joins the view latest. A version is stale if it arrives after a
// newer one. Flink drops such versions, and Weir keeps them.
func (c timeCase) joinLatest(keepStale bool) (rows []string) {
	const id, k, v, ts = 0, 1, 2, 3
	for _, a := range c.events {
		if a.Table != "a" || a.Values[k] == nil {
			continue
		}
		version, newest := []any{ts: ""}, ""
		for _, b := range c.events {
			if b.Table != "b" || b.Values[k] != a.Values[k] {
				continue
			}
			at := b.Values[ts].(string)
			newest = max(newest, at)
			if (keepStale || at == newest) && at <= a.Values[ts].(string) && at > version[ts].(string) {
				version = b.Values
			}
		}
		if version[v] != 1 && (version[id] != nil || strings.Contains(c.text, "LEFT")) {
			rows = append(rows, joinValues([]any{a.Values[id], version[id]}))
		}
	}
	return rows
}

// check compares Flink's answer with Weir's: with closed windows, in update mode, and without a watermark.
func (c timeCase) check(t *testing.T, answer flink.Result) {
	rows := c.rowsOf(t, answer)
	if strings.Contains(c.text, "latest") {
		if got, want := inSeconds(rows), inSeconds(c.joinLatest(false)); got != want {
			t.Errorf("seed %d, on Flink: %s\n got %s\nwant %s", c.seed, c.text, got, want)
		}
		rows = c.joinLatest(true)
	}
	compare := func(how string, q *testQuery) {
		if got, want := inSeconds(q.rows()), inSeconds(rows); got != want {
			t.Errorf("seed %d, %s: %s\n got %s\nwant %s\n%v\n%s", c.seed, how, c.text, got, want, c.events, q.plan.Explain())
		}
	}
	for _, update := range []bool{false, true} {
		q := c.start(t, "ts", optimize.Options{Update: update})
		if last := q.plan.Nodes[len(q.plan.Nodes)-1]; !update && (last.Mode != plan.Append || !strings.Contains(q.plan.Explain(), c.uses)) {
			t.Fatalf("%s: the result must only grow, and come from %q\n%s", c.text, c.uses, q.plan.Explain())
		}
		for name := range q.tables {
			q.Watermark(name, time.Unix(1000, 0))
		}
		compare(fmt.Sprint("update mode ", update), q)
		for _, n := range q.plan.Nodes {
			if s := n.State(); s.Keeps != "" && c.flags&keepsKeys == 0 && !(update && s.Unbounded) && q.State(n.Name) > 0 {
				t.Errorf("%s: %s keeps state after its time\n%s", c.text, n.Name, q.plan.Explain())
			}
		}
	}
	if c.flags&withLate == 0 && !strings.Contains(c.text, "SYSTEM_TIME") {
		q := c.start(t, "", optimize.Options{})
		q.Drain()
		compare("without a watermark", q)
	}
}

func checkTimeCases(t *testing.T, seeds []uint64, answers func(scripts ...flink.Script) []flink.Result) {
	var cases []timeCase
	var scripts []flink.Script
	for _, seed := range seeds {
		for i := range timeQueries {
			c := newTimeCase(seed, i)
			cases, scripts = append(cases, c), append(scripts, c.script())
		}
	}
	for i, answer := range answers(scripts...) {
		t.Run(fmt.Sprint(cases[i].seed, "/", i%len(timeQueries)), func(t *testing.T) { cases[i].check(t, answer) })
	}
}

func TestTimeAgainstRecordedFlink(t *testing.T) {
	checkTimeCases(t, []uint64{3}, func(scripts ...flink.Script) []flink.Result {
		return flinktest.Recorded(t, "testdata/time_flink.jsonl", scripts...)
	})
}

// These are differences that time.md lists. The random histories avoid all but the first.
func TestTimeDifferencesFromFlink(t *testing.T) {
	row := func(table string, id int, key any, at float64) flink.Row {
		return flink.Row{Table: table, Values: []any{id, key, 0, second(at), second(at)}}
	}
	deleted := row("p", 1, 1, 12)
	deleted.Kind = flink.Delete
	const (
		latest = "SELECT latest.id FROM a JOIN latest FOR SYSTEM_TIME AS OF a.ts ON a.k = latest.k"
		first  = "SELECT id FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY k ORDER BY ts) AS n FROM a) WHERE n = 1"
	)
	differences := []struct {
		name, query string
		events      []flink.Row
		weir, flink string
	}{
		{"a version after a newer one", latest,
			[]flink.Row{row("b", 1, 1, 12), row("b", 2, 1, 10), row("a", 3, 1, 11)}, "2", ""},
		{"a null key in a temporal join", latest, []flink.Row{row("b", 1, nil, 10), row("a", 2, nil, 11)}, "", "1"},
		{"a delete in a temporal join", "SELECT p.id FROM a JOIN p FOR SYSTEM_TIME AS OF a.ts ON a.k = p.k",
			[]flink.Row{row("p", 1, 1, 10), deleted, row("a", 2, 1, 11)}, "1", ""},
		{"a tie in a deduplication", first, []flink.Row{row("a", 2, 1, 10), row("a", 1, 1, 10)}, "1", "2"},
		{"a row at the watermark", "SELECT id, ts FROM a ORDER BY ts",
			[]flink.Row{row("a", 1, 1, 10), row("a", 2, 2, 12.5), row("a", 3, 3, 10)}, "1,10 2,12.5 3,10", "1,10 2,12.5"},
		{"a watermark just before the end of a window", "SELECT sum(id) FROM a GROUP BY TUMBLE(ts, 5s)",
			[]flink.Row{row("a", 1, 1, 12.499), row("a", 2, 1, 9)}, "1 2", "1"},
		{"a row at the end of a session", "SELECT sum(id) FROM a GROUP BY k, SESSION(ts, 2s)",
			[]flink.Row{row("a", 1, 1, 10), row("a", 2, 2, 14.5), row("a", 3, 1, 12)}, "2 4", "1 2 3"},
		{"a late row in a join with a column as a bound",
			"SELECT b.id FROM a JOIN b ON a.k = b.k AND b.ts BETWEEN a.ts AND a.expires",
			[]flink.Row{row("a", 1, 1, 10), row("a", 2, 2, 900), row("b", 3, 3, 900), row("b", 4, 1, 10)}, "", "4"},
	}
	var cases []timeCase
	var scripts []flink.Script
	for _, d := range differences {
		c := timeCase{timeQuery: timeQuery{text: withIntervals(d.query)}, events: d.events}
		cases, scripts = append(cases, c), append(scripts, c.script())
	}
	for i, answer := range flinktest.Recorded(t, "testdata/time_differences.jsonl", scripts...) {
		c, d := cases[i], differences[i]
		t.Run(d.name, func(t *testing.T) {
			if got := inSeconds(c.rowsOf(t, answer)); got != d.flink {
				t.Errorf("Flink has %q, want %q", got, d.flink)
			}
			q := c.start(t, "ts", optimize.Options{})
			q.Drain()
			if got := inSeconds(q.rows()); got != d.weir {
				t.Errorf("Weir has %q, want %q", got, d.weir)
			}
		})
	}
}

func TestTimeAgainstFlink(t *testing.T) {
	testenv.Part(t, "sql")
	checkTimeCases(t, slices.Collect(testenv.Seeds(4)), func(scripts ...flink.Script) []flink.Result { return flinktest.Run(t, scripts...) })
}
