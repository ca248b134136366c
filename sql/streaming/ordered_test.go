package streaming

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

func (q *testQuery) orderedNode() *plan.Node {
	return q.plan.Nodes[slices.IndexFunc(q.plan.Nodes, func(n *plan.Node) bool {
		_, over := n.Op.(plan.Over)
		_, match := n.Op.(plan.Match)
		return over || match
	})]
}

func (q *testQuery) pushTicks(rows ...tick) {
	for _, r := range rows {
		q.push("ticks", r.String())
	}
}

func (q *testQuery) passSecond(at int) { q.Watermark("ticks", time.Unix(1_800_000_000+int64(at), 0)) }

// expectOrdered checks the result so far, and whether the OVER or MATCH_RECOGNIZE has state.
func (q *testQuery) expectOrdered(rows string, keeps bool) {
	q.t.Helper()
	if got, state := strings.Join(q.rows(), " "), q.State(q.orderedNode().Name); got != rows || state > 0 != keeps {
		q.t.Fatalf("got %q with %d rows of state, want %q with state: %v", got, state, rows, keeps)
	}
}

func TestTimedOverEmitsAtTheWatermarkAndFreesItsState(t *testing.T) {
	q := startQuery(t, "SELECT id, sum(v) OVER (PARTITION BY k ORDER BY ts RANGE INTERVAL '10' SECOND PRECEDING) AS s FROM ticks", timedTicks)
	q.pushTicks(tick{1, 0, 5, 0, 2}, tick{0, 0, 1, 0, 0})
	q.expectOrdered("", true)
	q.passSecond(11)
	q.expectOrdered("0,1 1,6", true)
	q.pushTicks(tick{2, 0, 1, 0, 12}, tick{3, 1, 1, 0, 11})
	q.passSecond(22)
	q.expectOrdered("0,1 1,6 2,6", true)
	q.passSecond(23)
	q.expectOrdered("0,1 1,6 2,6", false)
	if late := q.Counter(q.orderedNode().Name, "late_records_dropped_total"); late != 1 {
		t.Errorf("%d late rows are counted, want 1", late)
	}
}

func TestLateRowsOfOrderedOperatorsBecomeDeadLetters(t *testing.T) {
	for _, text := range []string{
		"SELECT id, lag(v) OVER (ORDER BY ts) AS l FROM ticks",
		"SELECT * FROM ticks MATCH_RECOGNIZE (ORDER BY ts MEASURES A.id AS a PATTERN (A) DEFINE A AS v > 0)",
	} {
		plan, err := planQuery(t, text, timedTicks)
		if err != nil {
			t.Fatal(err)
		}
		h := streamtest.New(t, func(g *stream.Graph) error {
			ticks := stream.Read(g, "ticks", gen.Sequence(0, func(int64) int { return 0 }), stream.EventTime(func(at int) time.Time { return time.Unix(1_800_000_000+int64(at), 0) }, 0))
			in := stream.Map(ticks, "columns", func(at int) exec.Row { return parseRow(plan.Nodes[0].Schema, tick{at, 0, 7, 0, at}.String()) })
			rows, err := exec.Build(g, plan, exec.Options{Inputs: map[string]exec.Rows{"ticks": in}, Test: true})
			stream.Discard(rows[plan.Nodes[len(plan.Nodes)-1]], "end")
			return err
		}, nil)
		h.Push("ticks", 9)
		h.Push("ticks", 4)
		if letters := streamtest.Rows[exec.Row](h, exec.Rejected); len(letters) != 1 || !strings.Contains(formatRow(letters[0]), `"id":4,"v":7`) {
			t.Errorf("%s: the dead letters are %v", text, letters)
		}
	}
}

func TestNotFollowedByMatchesAtTheWatermarkAndFreesItsState(t *testing.T) {
	q := startQuery(t, `SELECT k, id, second(at) FROM ticks MATCH_RECOGNIZE (PARTITION BY k ORDER BY ts MEASURES A.id AS id, MATCH_ROWTIME() AS at
		PATTERN (A [^B]) WITHIN INTERVAL '10' SECOND DEFINE A AS v = 1, B AS v = 2)`, timedTicks)
	q.pushTicks(tick{0, 0, 1, 0, 0}, tick{1, 1, 1, 0, 0}, tick{2, 0, 7, 0, 5}, tick{3, 1, 7, 0, 5}, tick{4, 1, 2, 0, 9}, tick{5, 0, 2, 0, 10})
	q.passSecond(9)
	q.expectOrdered("", true)
	q.passSecond(10)
	q.expectOrdered("0,0,10", false)
}

func TestOrderedByProcessingTime(t *testing.T) {
	const from = " FROM (SELECT *, proctime() AS now FROM ticks) "
	tables := map[string]testTable{"ticks": {columns: tickColumns}}
	q := startQuery(t, "SELECT id, sum(v) OVER (ORDER BY now RANGE INTERVAL '10' SECOND PRECEDING) AS s"+from, tables)
	q.pushTicks(tick{9, 0, 1, 0, 0}, tick{8, 0, 2, 0, 0})
	q.Wait(6 * time.Second)
	q.pushTicks(tick{7, 0, 4, 0, 0})
	q.Wait(6 * time.Second)
	q.pushTicks(tick{6, 0, 8, 0, 0})
	q.expectOrdered("6,12 7,7 8,3 9,1", true)
	q.Wait(11 * time.Second)
	q.expectOrdered("6,12 7,7 8,3 9,1", false)

	q = startQuery(t, "SELECT *"+from+`MATCH_RECOGNIZE (PARTITION BY k ORDER BY now MEASURES A.id AS id
		PATTERN (A [^B]) WITHIN INTERVAL '10' SECOND DEFINE A AS v = 1, B AS v = 2)`, tables)
	q.pushTicks(tick{0, 0, 1, 0, 0}, tick{1, 1, 1, 0, 0}, tick{2, 1, 2, 0, 0})
	q.Wait(9 * time.Second)
	q.expectOrdered("", true)
	q.Wait(time.Second)
	q.expectOrdered("0,0", false)
}

func TestOrderedStateExpires(t *testing.T) {
	for _, c := range []struct {
		query  string
		tables map[string]testTable
		want   string
	}{
		{"SELECT id, sum(v) OVER (ORDER BY w) AS s FROM ticks", changingTicks, "0,1 1,3 2,4"},
		{"SELECT id, sum(v) OVER (ORDER BY ts) AS s FROM ticks", timedTicks, "0,1 1,3 2,4"},
		{"SELECT id, lead(v) OVER (ORDER BY ts) AS s FROM ticks", timedTicks, "0,2 1,null 2,null"},
		{"SELECT * FROM ticks MATCH_RECOGNIZE (ORDER BY ts MEASURES A.id AS a PATTERN (A B) DEFINE A AS v > 0)", timedTicks, "0"},
	} {
		plan, err := planQuery(t, c.query, c.tables)
		if err != nil {
			t.Fatal(err)
		}
		plan.TTL = time.Minute
		q := startPlan(t, plan, c.tables)
		for i, pause := range []time.Duration{50 * time.Second, 61 * time.Second, 61 * time.Second} {
			if q.pushTicks(tick{i, 0, 1 << i, i, i}); c.tables["ticks"].time != "" {
				q.passSecond(i)
			}
			q.Wait(pause)
		}
		q.expectOrdered(c.want, false)
	}
}

func TestChangingOverEmitsOnlyWhatChanges(t *testing.T) {
	q := startQuery(t, "SELECT id, sum(v) OVER (ORDER BY w ROWS 2 PRECEDING) AS s, max(v) OVER (ORDER BY w ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING) AS m FROM ticks", changingTicks)
	var rows []string
	for i := range 1000 {
		rows = append(rows, tick{i, 0, 5, 2 * i, 0}.String())
	}
	q.push("ticks", rows...)
	changes := func(rows ...string) int {
		before := len(streamtest.Rows[stream.Change[string]](q.Harness, "result"))
		q.push("ticks", rows...)
		return len(streamtest.Rows[stream.Change[string]](q.Harness, "result")) - before
	}
	small, large := tick{1000, 0, 1, 777, 0}.String(), tick{1001, 0, 9, 3000, 0}.String()
	if got := []int{changes(small), changes("-|" + small), changes(large, "-|"+large), changes(large)}; !slices.Equal(got, []int{5, 5, 0, 2001}) {
		t.Errorf("the numbers of changes are %v", got)
	}
}

func TestRangeOffsetsOfOtherTypes(t *testing.T) {
	for _, c := range [][4]string{
		{"DOUBLE", "0.5 PRECEDING AND 0.5 FOLLOWING", "-0.25 0.25 1 NaN NaN Infinity null", "2 2 1 2 2 1 1"},
		{"DECIMAL(38,2)", "1.5 PRECEDING AND 1 FOLLOWING", "-1.00 0.50 0.51 999999999999999999999999999999999999.99 null", "1 3 2 1 1"},
		{"DATE", "INTERVAL '36' HOUR PRECEDING AND 1 FOLLOWING", "2026-01-01 2026-01-02 2026-01-03", "2 3 2"},
		{"BIGINT", "9223372036854775807 PRECEDING AND CURRENT ROW", "-9223372036854775808 -1 0", "1 2 2"},
	} {
		var rows, want []string
		for i, value := range strings.Fields(c[2]) {
			rows, want = append(rows, fmt.Sprint(i, ",", value)), append(want, fmt.Sprint(i, ",", strings.Fields(c[3])[i]))
		}
		got := runQuery(t, "SELECT id, count(*) OVER (ORDER BY x RANGE BETWEEN "+c[1]+") AS n FROM t", map[string]testTable{"t": {columns: "id INT, x " + c[0], rows: rows}})
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", c[0], got, want)
		}
	}
}

func TestOrderedQueries(t *testing.T) {
	table := timedTicks["ticks"]
	for i, v := range []int{0, 4, 2, 0, 8} {
		table.rows = append(table.rows, tick{i, 0, v, i % 2, i}.String())
	}
	for _, c := range [][2]string{
		{"SELECT id, lag(array(v, w))  OVER (ORDER BY ts)[0] AS a, lag(v, -1) OVER (ORDER BY ts) AS b, lead(v, 0) OVER (ORDER BY ts) AS c FROM ticks WHERE id < 2", "0,null,4,0 1,0,null,4"},
		{"SELECT DISTINCT w, count(*) OVER (PARTITION BY w) AS n, sum(8 DIV v) FILTER (WHERE v > 0) OVER () AS s FROM ticks", "0,3,7 1,2,7"},
		{"SELECT w, rank() OVER (ORDER BY sum(v)) AS r FROM ticks GROUP BY w", "0,2 1,1"},
		{`SELECT id, avg(v) OVER (ORDER BY ts ROWS 1 PRECEDING) AS a
			FROM (SELECT * FROM ticks QUALIFY row_number() OVER (PARTITION BY w ORDER BY v DESC) = 1)`, "1,4.0 4,6.0"},
		{`SELECT * FROM ticks MATCH_RECOGNIZE (ORDER BY ts MEASURES sum(8 DIV A.v) AS s, count(U.*) AS n, PREV(FIRST(A.id)) AS p AFTER MATCH SKIP PAST LAST ROW
			PATTERN (A+ Z) SUBSET U = (A, Z) DEFINE A AS v > 0, Z AS v = 0)`, "6,3,0"},
		{`SELECT id, c, v FROM ticks MATCH_RECOGNIZE (PARTITION BY k ORDER BY ts MEASURES CLASSIFIER() AS c ALL ROWS PER MATCH
			PATTERN (Z UP) DEFINE Z AS v = 0, UP AS v > 5)`, "3,Z,0 4,UP,8"},
		{`SELECT * FROM (SELECT * FROM ticks QUALIFY row_number() OVER (PARTITION BY v ORDER BY ts) = 1)
			MATCH_RECOGNIZE (ORDER BY ts MEASURES B.id AS id, listagg(CAST(v AS STRING), '-') AS path PATTERN (A B) DEFINE B AS v <> A.v)`, "1,0-4 2,4-2 4,2-8"},
		{"SELECT listagg(CAST(v AS STRING), '-') OVER (ORDER BY id DESC ROWS 1 PRECEDING) AS path FROM ticks", "0-2 2-4 4-0 8 8-0"},
		{"SELECT id, stddev_pop(v) OVER (ORDER BY ts ROWS 1 PRECEDING) AS s, max_by(id, v) OVER (ORDER BY ts ROWS 1 PRECEDING) AS m FROM ticks", "0,0.0,0 1,2.0,1 2,1.0,1 3,1.0,2 4,4.0,4"},
		{`SELECT second(window_end), count(*) FROM TABLE(TUMBLE((SELECT * FROM ticks MATCH_RECOGNIZE (ORDER BY ts MEASURES MATCH_ROWTIME() AS at
			PATTERN (A B) DEFINE B AS v < A.v)), DESCRIPTOR(at), INTERVAL '4' SECOND)) GROUP BY window_start, window_end`, "4,2"},
		{`SELECT second(window_end), sum(next) FROM TABLE(TUMBLE((SELECT ts, max(v) OVER (ORDER BY ts RANGE BETWEEN CURRENT ROW AND INTERVAL '1' SECOND FOLLOWING) AS next
			FROM ticks), DESCRIPTOR(ts), INTERVAL '4' SECOND)) GROUP BY window_start, window_end`, "4,18 8,8"},
	} {
		if got := strings.Join(runQuery(t, c[0], map[string]testTable{"ticks": table}), " "); got != c[1] {
			t.Errorf("%s\n got %q\nwant %q", c[0], got, c[1])
		}
	}
}

func TestOrderedRefusals(t *testing.T) {
	const over, match = "SELECT %s FROM ticks", "SELECT * FROM ticks MATCH_RECOGNIZE (ORDER BY ts MEASURES A.id AS a %s)"
	for _, c := range [][3]string{ // a pilcrow marks the position
		{over, "¶median_of(v) OVER (ORDER BY ts)", "no window function median_of"},
		{over, "lag(v, ¶w) OVER (ORDER BY ts)", "constant integer"},
		{over, "ntile(¶0) OVER (ORDER BY ts)", "from 1 to"},
		{over, "count(*) OVER (ORDER BY w), ¶sum(v) OVER (ORDER BY w ROWS BETWEEN 1 FOLLOWING AND CURRENT ROW)", "cannot start at 1 FOLLOWING"},
		{over, "sum(v) OVER (ORDER BY ts RANGE ¶5 PRECEDING)", "an interval around a time"},
		{over, "sum(v) OVER (ORDER BY w, v RANGE ¶1 PRECEDING)", "exactly one column"},
		{"%s", "SELECT * FROM ¶ticks MATCH_RECOGNIZE (ORDER BY v MEASURES A.id AS a PATTERN (A) DEFINE A AS true)", "time attribute"},
		{match, "PATTERN (¶A* B?) DEFINE A AS true", "no rows at all"},
		{match, "PATTERN (¶A [^B]) DEFINE A AS true", "WITHIN"},
		{match, "PATTERN (¶(A [^B])+ C) DEFINE A AS true", "outermost sequence"},
		{match, "PATTERN (¶(A{200}){200}) DEFINE A AS true", "more than 10000 elements"},
		{match, "PATTERN (A ¶PERMUTE(B, C)) DEFINE A AS true", "PERMUTE"},
		{match, "AFTER MATCH SKIP TO FIRST ¶A PATTERN (A+ B) DEFINE A AS true", "again and again"},
		{match, "PATTERN (A B) DEFINE ¶C AS true", "no variable C"},
		{match, "PATTERN (A B) DEFINE B AS sum(A.v * ¶B.v) > 1", "same variable"},
		{match, "PATTERN (A B) DEFINE B AS ¶NEXT(B.v) > 1", "NEXT"},
		{match, "PATTERN (A B) DEFINE B AS ¶B.v", "condition"},
		{match, "PATTERN (A B) WITHIN ¶INTERVAL '1' MONTH DEFINE B AS true", "WITHIN takes"},
	} {
		before, after, _ := strings.Cut(fmt.Sprintf(c[0], c[1]), "¶")
		_, err := planQuery(t, before+after, timedTicks)
		if located, ok := errors.AsType[*syntax.Error](err); !ok || located.Pos != len(before) || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%s¶%s\ngot %v, want %q", before, after, err, c[2])
		}
	}
}

// failingTB turns the end of a test into a panic with its message.
type failingTB struct{ testing.TB }

func (failingTB) Fatal(args ...any)                 { panic(fmt.Sprint(args...)) }
func (failingTB) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func TestMatchRecognizeFailsWithItsCause(t *testing.T) {
	var run []string
	for i := range 400 {
		run = append(run, tick{i, 0, 1, 0, i}.String())
	}
	for _, c := range [][2]string{
		{"AFTER MATCH SKIP PAST LAST ROW PATTERN ((A | B)+ C) DEFINE C AS v = 2", "<nil>"},
		{"PATTERN ((A | B)+ C) DEFINE C AS v > sum(A.v)", "more than 10000 partial matches"},
		{"AFTER MATCH SKIP TO LAST B PATTERN (A B* C) DEFINE B AS v = 2", "a match has no such row"},
	} {
		failure := func() (failure any) {
			defer func() { failure = recover() }()
			q := startQuery(failingTB{t}, "SELECT * FROM ticks MATCH_RECOGNIZE (ORDER BY ts MEASURES A.id AS a "+c[0]+")", timedTicks)
			q.push("ticks", run...)
			return nil
		}()
		if got := fmt.Sprint(failure); !strings.Contains(got, c[1]) {
			t.Errorf("%s\ngot %.300s, want %q", c[0], got, c[1])
		}
	}
}

// The time for a change should not grow with the partition.
func BenchmarkChangingOver(b *testing.B) {
	for _, size := range []int{1_000, 100_000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			q := startQuery(b, "SELECT id, max(v) OVER (ORDER BY w ROWS 10 PRECEDING) AS m, lag(v) OVER (ORDER BY w) AS l FROM ticks", changingTicks)
			var rows []string
			for i := range size {
				rows = append(rows, tick{i, 0, i % 97, i, 0}.String())
			}
			q.push("ticks", rows...)
			for i := 0; b.Loop(); i++ {
				row := rows[i*7919%size]
				q.push("ticks", "-|"+row)
				q.push("ticks", row)
			}
		})
	}
}
