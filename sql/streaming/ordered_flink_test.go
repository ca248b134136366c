package streaming

import (
	"fmt"
	"math/rand/v2"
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

// A tickCase is a query with its input, which runs on Flink and on Weir.
type tickCase struct {
	query string
	rows  []tick
	// free reports whether the pattern matches in several ways from the first row of a result. Flink takes any of them,
	// so both must have a match from that row, but its measures may differ. It may be nil.
	free func(result string) bool
}

// Half a second keeps the watermark off the rows' times: Flink takes a row at the watermark as late, and Weir does not.
const tickLag = 2500 * time.Millisecond

func (c tickCase) script() flink.Script {
	s := flink.Script{Statements: []string{
		"CREATE TABLE ticks (" + tickColumns + "(3), WATERMARK FOR ts AS ts - INTERVAL '2.5' SECOND) WITH ('connector' = 'rows')", c.query,
	}}
	for _, r := range c.rows {
		values := []any{r.id, r.k, r.v, r.w, tickTime(r.at)}
		for i, v := range values {
			if v == -1 {
				values[i] = nil
			}
		}
		s.Rows = append(s.Rows, flink.Row{Table: "ticks", Values: values})
	}
	return s
}

// run returns Weir's result, with a restore at another parallelism on the way.
func (c tickCase) run(t *testing.T) []string {
	t.Helper()
	table := testTable{columns: tickColumns, time: "ts", lag: tickLag}
	plan, err := Query(c.query, map[string]*plan.Node{"ticks": table.node(t, "ticks")}, dialect.Flink, optimize.Options{})
	if err != nil {
		t.Fatalf("%s\n%v", c.query, err)
	}
	q := startPlan(t, plan, map[string]testTable{"ticks": table}, streamtest.Parallelism(2))
	for i, r := range c.rows {
		if q.push("ticks", r.String()); i == len(c.rows)/2 {
			q.Rescale(3)
		}
	}
	q.Drain()
	return q.rows()
}

// onFlink returns Flink's results as Weir's are written.
func onFlink(t *testing.T, file string, cases []tickCase) (all [][]string) {
	var scripts []flink.Script
	for _, c := range cases {
		scripts = append(scripts, c.script())
	}
	for i, result := range flinktest.Recorded(t, file, scripts...) {
		rows, err := result.Final()
		if err != nil || result.Error != "" {
			t.Errorf("Flink fails at %s\n%v %.300s", cases[i].query, err, result.Error)
		}
		var lines []string
		for _, row := range rows {
			lines = append(lines, strings.ReplaceAll(strings.ReplaceAll(strings.Trim(fmt.Sprint(row), "[]"), " ", ","), "<nil>", "null"))
		}
		slices.Sort(lines)
		all = append(all, lines)
	}
	return all
}

func compareTicksWithFlink(t *testing.T, file string, seeds int, random func(rng *rand.Rand) tickCase) {
	var cases []tickCase
	for seed := range testenv.Seeds(seeds) {
		cases = append(cases, random(rand.New(rand.NewPCG(seed, 4))))
	}
	for i, want := range onFlink(t, file, cases) {
		c := cases[i]
		if got := c.run(t); !slices.Equal(c.decided(got), c.decided(want)) {
			t.Errorf("%s\nWeir  %q\nFlink %q", c.query, got, want)
		}
	}
}

// decided returns the sorted results, with only the key and the first row of those that are free.
func (c tickCase) decided(results []string) (all []string) {
	for _, result := range results {
		if c.free != nil && c.free(result) {
			result = strings.Join(strings.Split(result, ",")[:2], ",")
		}
		all = append(all, result)
	}
	slices.Sort(all)
	return all
}

// withLateRows makes some rows late.
func withLateRows(rng *rand.Rand, rows []tick) []tick {
	for i := range rows {
		if rng.IntN(12) == 0 {
			rows[i].at -= 3 + rng.IntN(4)
		}
	}
	return rows
}

func TestOverAgainstFlink(t *testing.T) {
	compareTicksWithFlink(t, "testdata/over.jsonl", 24, func(rng *rand.Rand) tickCase {
		calls := []string{"count(*)", "count(v)", "count(DISTINCT v)", "sum(v)", "sum(DISTINCT w)", "min(v)", "max(w)", "avg(v)"}
		unit, start, rows := "RANGE", "UNBOUNDED", randomTicks(rng, 60, 3)
		if rng.IntN(2) == 0 { // the order of tied rows is not defined
			unit, calls = "ROWS", append(calls, "first_value(v)", "last_value(v)", "first_value(w)", "last_value(w)")
			seen := map[[2]int]bool{}
			rows = slices.DeleteFunc(rows, func(r tick) (tied bool) {
				tied, seen[[2]int{r.k, r.at}] = seen[[2]int{r.k, r.at}], true
				return tied
			})
		}
		switch bounded := rng.IntN(3) > 0; {
		case bounded && unit == "ROWS":
			start = fmt.Sprint(1 + rng.IntN(4))
		case bounded:
			start = fmt.Sprintf("INTERVAL '%d' SECOND", 1+rng.IntN(6))
		case unit == "RANGE":
			rows = withLateRows(rng, rows)
		}
		frame := fmt.Sprintf("%s BETWEEN %s PRECEDING AND CURRENT ROW", unit, start)
		if unit == "ROWS" && rng.IntN(3) == 0 {
			frame, calls = "", []string{"lag(v)", "lag(v, 2)", "lag(w, 3, id)", "count(v)"}
		}
		text := "SELECT id"
		for i, k := range rng.Perm(len(calls))[:4] {
			text += fmt.Sprintf(", %s OVER (PARTITION BY k ORDER BY ts %s) AS c%d", calls[k], frame, i)
		}
		return tickCase{query: text + " FROM ticks", rows: rows}
	})
}

// flinkPattern returns a pattern that Flink accepts.
func flinkPattern(rng *rand.Rand) *modelMatch {
	m := &modelMatch{define: map[string]modelCondition{}, within: rng.IntN(2) * (2 + rng.IntN(8)), pattern: plan.Pattern{Kind: plan.PatternSequence}}
	m.skip = []string{"PAST LAST ROW", "TO NEXT ROW", "PAST LAST ROW", "TO NEXT ROW", "TO LAST B", "TO FIRST B"}[rng.IntN(6)]
	greedy := false
	for i, n := 0, 2+rng.IntN(3); i < n; i++ {
		name := string(rune('A' + i))
		p := randomQuantifier(rng, plan.Pattern{Variable: name})
		switch optional := p.Kind == plan.PatternRepeat && p.Min == 0; {
		case optional && (greedy || i == n-1 || i == 0 || name == "B" && strings.HasSuffix(m.skip, "B") || p.Reluctant && p.Max == 1):
			p = p.Parts[0]
		case p.Max > 1 && p.Max > p.Min || i == n-1 && p.Max < 0:
			p.Reluctant = true
		}
		greedy = p.Kind == plan.PatternRepeat && p.Max < 0 && !p.Reluctant
		m.pattern.Parts = append(m.pattern.Parts, p)
		// The last rows of the input fit no variable, because Flink never emits a match that waits for a partial one.
		c := modelConditions[rng.IntN(len(modelConditions)-1)]
		m.define[name] = modelCondition{"$.id < 1000 AND (" + c.text + ")", func(rows []tick, path []mapping) bool {
			return rows[path[len(path)-1].i].id < 1000 && c.holds(rows, path)
		}}
	}
	return m
}

// waysFrom returns in how many ways the pattern matches from the first row of a result.
func (m *modelMatch) waysFrom(result string, all []tick, byID bool) (ways int) {
	columns, latest := strings.Split(result, ","), 0
	m.rows = nil
	for i, r := range all {
		if latest = max(latest, r.at); (i == 0 || r.at > latest-3) && tickValue(r.k) == columns[0] {
			m.rows = append(m.rows, r)
		}
	}
	if byID {
		slices.Reverse(m.rows)
	}
	slices.SortStableFunc(m.rows, func(a, b tick) int { return a.at - b.at })
	if start := slices.IndexFunc(m.rows, func(r tick) bool { return tickValue(r.id) == columns[1] }); start >= 0 {
		m.walk(m.pattern.Parts, true, nil, start, start, func([]mapping, int, int) { ways++ })
	}
	return ways
}

func TestMatchRecognizeAgainstFlink(t *testing.T) {
	compareTicksWithFlink(t, "testdata/match.jsonl", 60, func(rng *rand.Rand) tickCase {
		m, rows := flinkPattern(rng), withLateRows(rng, randomTicks(rng, 80, 3))
		for k := -1; k < 2; k++ {
			rows = append(rows, tick{1000, k, 0, 0, rows[len(rows)-1].at + 10})
		}
		order := []string{"", ", id DESC"}[rng.IntN(2)]
		text := fmt.Sprintf(`SELECT * FROM ticks MATCH_RECOGNIZE (PARTITION BY k ORDER BY ts%s MEASURES FIRST(A.id) AS head, LAST(id) AS tail,
			count(B.id) AS n, sum(v) AS total, LAST(A.w, 1) AS a, max(B.v + 1) AS b %s)`, order, m.clauses())
		return tickCase{text, rows, func(result string) bool { return m.waysFrom(result, rows, order != "") > 1 }}
	})
}

// These are the differences that queries.md lists, and some cases in which the standard differs from both.
func TestOrderedDifferencesFromFlink(t *testing.T) {
	rising := func(values ...int) (rows []tick) {
		for i, v := range values {
			rows = append(rows, tick{i, 0, v, 0, 10 * i})
		}
		return rows
	}
	match := func(rest string) string {
		return "SELECT * FROM ticks MATCH_RECOGNIZE (ORDER BY ts MEASURES FIRST(A.id) AS head, LAST(id) AS tail " + rest + ")"
	}
	all := []struct {
		query       string
		rows        []tick
		weir, flink string
	}{
		{match("PATTERN (A B) DEFINE A AS v > 0"), rising(1, 1, 1), "0,1 1,2", "0,1 1,2"},
		{match("PATTERN (A+ B) DEFINE A AS v > 0, B AS v > 1"), rising(1, 2, 0), "", ""},
		{match("PATTERN (A B? C) DEFINE A AS v = 1, B AS v = 2, C AS v > 1"), rising(1, 2, 3), "0,1", "0,1"},
		{match("PATTERN (A B) WITHIN INTERVAL '10' SECOND DEFINE A AS v > 0"), rising(1, 1), "", ""},
		{match("PATTERN (A B?) DEFINE A AS v = 1, B AS v = 2"), rising(1, 2, 3), "0,1", "0,0"},
		{match("PATTERN (A{1,2} B) DEFINE A AS v > 0, B AS v > 1"), rising(1, 1, 2, 0), "0,2", ""},
		{match("PATTERN (A B*? C) DEFINE C AS v = A.v"), rising(1, 2, 2), "1,2", ""},
		{"SELECT id, count(*) OVER (ORDER BY ts RANGE INTERVAL '1' MINUTE PRECEDING) AS n FROM ticks", []tick{{0, 0, 0, 0, 10}, {1, 0, 0, 0, 5}}, "0,1", "0,2 1,1"},
		{"SELECT id, lag(id) OVER (ORDER BY ts) AS l FROM ticks", []tick{{1, 0, 0, 0, 5}, {0, 0, 0, 0, 5}}, "0,null 1,0", "0,1 1,1"},
	}
	var cases []tickCase
	for _, c := range all {
		cases = append(cases, tickCase{query: c.query, rows: c.rows})
	}
	for i, rows := range onFlink(t, "testdata/ordered_differences.jsonl", cases) {
		if weir, flink := strings.Join(cases[i].run(t), " "), strings.Join(rows, " "); weir != all[i].weir || flink != all[i].flink {
			t.Errorf("%s\nWeir  %q, want %q\nFlink %q, want %q", all[i].query, weir, all[i].weir, flink, all[i].flink)
		}
	}
}
