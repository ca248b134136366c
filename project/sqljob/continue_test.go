package sqljob

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/stream/streamtest"
	"github.com/weirstream/weir/taskmanager/pack"
)

var continuedSeeds = flag.Int("continued-seeds", 3, "how many random histories of continued views are checked")

const continuedTables = `SET 'sql.dialect' = 'spark';
CREATE TABLE e (k @t, x @t, y BIGINT, ts TIMESTAMP, WATERMARK FOR ts AS ts) WITH ('connector' = 'kafka', 'topic' = 'e');
CREATE TABLE u (id BIGINT, z @t, w BIGINT, PRIMARY KEY (id) NOT ENFORCED)
  WITH ('connector' = 'upsert-kafka', 'topic' = 'u', 'key.format' = 'json', 'value.format' = 'json');
`

// continuedQueries have optional parts in brackets.
var continuedQueries = []string{
	"SELECT k[, x][, y AS p][, x + 1 AS q] FROM e [WHERE y > 0]",
	"SELECT k[, x AS p] FROM e [UNION ALL SELECT id FROM u]",
	"SELECT k[, sum(x) AS p][, max(y) AS q][, count(DISTINCT x) AS r] FROM e [WHERE y > 0] GROUP BY k [HAVING sum(y) > 1]",
	"SELECT k, sum(x)[ + 1] AS p[, max(y) * 2 AS q] FROM e [WHERE y > 0] GROUP BY k [HAVING sum(x) > 1]",
	"SELECT count(*) AS p[, avg(x) AS q][, stddev(y) AS r][, bit_or(y) AS s] FROM e [JOIN u ON k = id] [WHERE y > 0]",
	"SELECT id AS k[, z][, w] FROM u [WHERE w > 1]",
	"SELECT z[, min(w) AS p], count(*) AS q FROM u [WHERE w > 1] GROUP BY z",
	"SELECT k[, x][, z][, w] FROM e [LEFT] JOIN u ON k = id [AND y < w] [WHERE y > 0]",
	"SELECT z, sum(x) AS p[, max(y) AS q] FROM e [LEFT] JOIN u ON k = id [WHERE y > 0] GROUP BY z",
	"SELECT k[, x] FROM e WHERE [NOT] EXISTS (SELECT 1 FROM u WHERE id = k [AND z > 0])",
	"SELECT k[, y][, n] FROM (SELECT *, rank() OVER (PARTITION BY k ORDER BY x [DESC]) AS n FROM e) WHERE n < 3",
	"SELECT k[, x][, y] FROM (SELECT *, row_number() OVER (PARTITION BY k ORDER BY ts) AS n FROM e) WHERE n = 1",
	"SELECT k[, sum(x) AS p][, count(DISTINCT y) AS q], count(*) AS r " +
		"FROM TABLE(TUMBLE(TABLE e, DESCRIPTOR(ts), INTERVAL '9' SECOND)) [WHERE y > 0] GROUP BY window_start, window_end, k",
	"SELECT a.k[, a.x][, b.y] FROM e a JOIN e b ON a.k = b.k [AND a.ts BETWEEN b.ts AND b.ts + INTERVAL '5' SECOND]",
	"SELECT k[, y], count(*) OVER (PARTITION BY k ORDER BY x) AS p FROM e [WHERE y > 0]",
	"SELECT k[, y], sum(x) OVER (PARTITION BY k ORDER BY ts) AS p FROM e [WHERE y > 0]",
}

func withOptions(r *rand.Rand, text string) (chosen string) {
	for i, part := range strings.Split(strings.ReplaceAll(text, "]", "["), "[") {
		if i%2 == 0 || r.IntN(2) == 0 {
			chosen += part
		}
	}
	return chosen
}

// checkGuards fails if an operator of a job could not restore the state that it has in an earlier one.
func checkGuards(t *testing.T, jobs ...*Job) {
	t.Helper()
	guards := map[string]string{}
	for _, j := range jobs {
		for _, op := range describedGraph(t, j).Operators {
			guard := fmt.Sprint(op.Key, op.Window, op.Bounds)
			if was, ok := guards[string(op.Name)]; ok && was != guard {
				t.Fatalf("%s had %s, and has %s", op.Name, was, guard)
			}
			guards[string(op.Name)] = guard
		}
	}
}

// Any view can become any other without a replay. Its state fits, and no new result retracts a row that it never had.
func TestAnyChangeCanContinue(t *testing.T) {
	for seed := range uint64(*continuedSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { checkContinuations(t, rand.New(rand.NewPCG(seed, 2))) })
	}
}

func checkContinuations(t *testing.T, r *rand.Rand) {
	var query, number string
	above := withOptions(r, "[CREATE MATERIALIZED VIEW above AS SELECT count(*) AS n FROM v;]")
	version := func() *Job {
		for {
			if query == "" || r.IntN(4) == 0 {
				query = continuedQueries[r.IntN(len(continuedQueries))]
			}
			if number == "" || r.IntN(4) == 0 {
				number = withOptions(r, "[BIG]INT")
			}
			views := "CREATE MATERIALIZED VIEW v AS " + withOptions(r, query) + ";" + above
			if j, err := tryCompile(t, strings.ReplaceAll(continuedTables, "@t", number)+views); err == nil {
				t.Log(number, views)
				return j
			} else if !strings.Contains(views, "UNION") { // its two sides may differ
				t.Fatal(err)
			}
		}
	}
	job, second := mustIn(t)(version().WithGroupIDs(nil)), 0
	h := streamtest.Run(t, testJobOf(t, job), streamtest.KeyGroups(4))
	feed := func(j *Job) {
		for range 5 {
			second++
			record := fmt.Appendf(nil, `{"k":%d,"id":%d,"x":%d,"y":%d,"z":%d,"w":%d,"ts":"2026-01-01 00:00:%02d"}`,
				r.IntN(4), r.IntN(4), r.IntN(4), r.IntN(3), r.IntN(3), r.IntN(4), second)
			for _, n := range j.plan.Nodes {
				if change.IsScan(n) {
					streamtest.PushAll(h, n.Name, [][]byte{record})
				}
			}
		}
		[]func(){h.Restart, h.Checkpoint, func() { h.Rescale(1 + r.IntN(3)) }}[r.IntN(3)]()
	}
	feed(job)
	for range 4 {
		next := version()
		u, err := next.Upgrade(job, change.Facts{Observer: expiredInputs, Force: true})
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range u.Changes {
			t.Log(c.Name, c.Way, c.Carries, c.Loses)
			if c.Way.Worse(model.WayContinue) || c.Way == model.WayRebuild {
				t.Fatalf("%s takes the way %s", c.Name, c.Way)
			}
		}
		u.Job = mustIn(t)(u.Job.WithGroupIDs(job))
		settled, err := u.Job.Carried()
		if err == nil {
			settled, err = settled.Published()
		}
		if err != nil {
			t.Fatal(err)
		}
		checkGuards(t, job, u.Job, settled)
		for _, job = range []*Job{u.Job, settled} {
			h.Upgrade(testJobOf(t, job))
			feed(job)
		}
		for row, n := range rowsOfViews(h, job) {
			if n < 0 {
				t.Fatalf("%s is retracted, and was never there", row)
			}
		}
		again, err := compile(t, next.SQL+"-- again").Upgrade(job, change.Facts{Observer: expiredInputs})
		if err != nil || strings.Trim(waysOf(again), "kep ") != "" || summary(again.Fates) != "" {
			t.Fatalf("the same queries take %q with %q, %v", waysOf(again), summary(again.Fates), err)
		}
	}
}

func TestAContinuedViewStaysTheOnlyCopy(t *testing.T) {
	version := func(columns string) *Job {
		return compile(t, tables+"CREATE MATERIALIZED VIEW v AS SELECT "+columns+" FROM orders")
	}
	u, err := version("id, uid").Upgrade(version("id"), change.Facts{Observer: expiredInputs})
	if err != nil {
		t.Fatal(err)
	}
	continued, err := u.Job.Carried()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		previous              *Job
		columns, way, refusal string
		facts                 change.Facts
	}{
		{version("id, uid"), "id, uid, note", "rebuild", "", change.Facts{}},
		{continued, "id, uid, note", "continue", "", change.Facts{}},
		{continued, "id, note", "continue", "uid is dropped", change.Facts{}},
		{continued, "id, uid, CAST(id AS INT) * 2 + 0.5 AS z", "derive", "", change.Facts{}},
		{continued, "id, uid * 100 AS uid", "continue", "uid of v mixes", change.Facts{}},
		{continued, "id, uid AS was, uid * 100 AS uid", "derive", "", change.Facts{}},
		{continued, "id", "derive", "uid is dropped", change.Facts{}},
		{continued, "id, note", "lose_history", "", change.Facts{LoseHistory: []string{"v"}}},
		{u.Job, "id, uid, note", "continue", "not committed yet", change.Facts{}},
	} {
		got, err := version(c.columns).Upgrade(c.previous, c.facts)
		if waysOf(got) != c.way || (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%s: got %s, %v; want %s, %q", c.columns, waysOf(got), err, c.way, c.refusal)
		}
	}
}

// After a column is added, a view equals its new query over records of which the older lack it. Its savepoint can
// be restored without its plan.
func TestAnAddedColumnIsNullInEarlierRecords(t *testing.T) {
	const scd = "CREATE STREAMING TABLE v FLOW AUTO CDC FROM STREAM e KEYS (k) SEQUENCE BY ts COLUMNS k, x%s"
	for _, text := range []string{
		scd, scd + " STORED AS SCD TYPE 2",
		"CREATE MATERIALIZED VIEW v AS SELECT k%s, sum(x) OVER (PARTITION BY k ORDER BY x) AS s FROM e",
		"CREATE MATERIALIZED VIEW v AS SELECT k%s, avg(x) AS a, var_pop(x) AS b, max_by(x, ts) AS c FROM e GROUP BY k%[1]s",
	} {
		text = strings.ReplaceAll(continuedTables, "@t", "INT") + text
		old, next := compile(t, fmt.Sprintf(text, "")), compile(t, fmt.Sprintf(text, ", y"))
		u, err := next.Upgrade(old, change.Facts{Observer: expiredInputs})
		if err != nil {
			t.Fatal(text, err)
		}
		h, scratch := streamtest.Run(t, testJobOf(t, old)), streamtest.Run(t, testJobOf(t, next))
		for i := range 20 {
			record := fmt.Sprintf(`{"k":%d,"x":%d,"y":1,"ts":"2026-01-01 00:00:%02d"}`, i%3, i/5, i)
			if i == 15 {
				h.Upgrade(testJobOf(t, u.Job))
			}
			streamtest.PushAll(h, "e", [][]byte{[]byte(record)})
			if i < 15 {
				record = strings.Replace(record, `"y":1,`, "", 1)
			}
			streamtest.PushAll(scratch, "e", [][]byte{[]byte(record)})
		}
		if got, want := rowsOfViews(h, u.Job), rowsOfViews(scratch, next); !maps.Equal(got, want) {
			t.Errorf("%s\n got %v\nwant %v", text, got, want)
		}
		settled, err := u.Job.Carried()
		if err != nil {
			t.Fatal(err)
		}
		g := describedGraph(t, settled)
		restored, err := next.Restoring(&g, false)
		if err != nil || change.ContinuationOf(&change.OutputsOf(restored.plan)[0]) == nil ||
			!slices.Equal(change.ReusedFates(restored.plan), change.ReusedFates(settled.plan)) {
			t.Errorf("%s\nis not restored with its state: %v", text, err)
		}
	}
}

// A derived view still computes an aggregate that it has dropped, so a continuation brings it back with all records.
func TestADroppedTotalComesBackWhole(t *testing.T) {
	version := func(number, total string) *Job {
		return compile(t, strings.ReplaceAll(continuedTables, "@t", number)+
			"CREATE MATERIALIZED VIEW v AS SELECT y, "+total+"sum(y) AS w FROM e GROUP BY y")
	}
	job, last := version("DOUBLE", "sum(x) AS s, "), version("INT", "sum(x) AS s, ")
	h, scratch := streamtest.Run(t, testJobOf(t, job)), streamtest.Run(t, testJobOf(t, last))
	feed := func() {
		records := [][]byte{[]byte(`{"k":1,"x":3,"y":1,"ts":"2026-01-01 00:00:00"}`)}
		streamtest.PushAll(h, "e", records)
		streamtest.PushAll(scratch, "e", records)
	}
	edit := func(next *Job, way string, settle func(*Job) (*Job, error)) {
		u, err := next.Upgrade(job, change.Facts{Observer: expiredInputs, Force: way == "continue"}) // its type is narrower
		if err != nil || waysOf(u) != way || u.Changes[0].Partial != nil {
			t.Fatalf("got %+v, %v; want %s without partial columns", u.Changes, err, way)
		}
		h.Upgrade(testJobOf(t, u.Job))
		feed()
		if job, err = settle(u.Job); err != nil {
			t.Fatal(err)
		}
		h.Upgrade(testJobOf(t, job))
		feed()
	}
	feed()
	edit(version("DOUBLE", ""), "derive", (*Job).Published)
	edit(last, "continue", (*Job).Carried)
	if got, want := rowsOfViews(h, job), rowsOfViews(scratch, last); len(got) != 1 || !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAliasesOfAnOuterJoinAreDerived(t *testing.T) {
	const text = derivedTables + "CREATE MATERIALIZED VIEW v AS SELECT id AS %s, s FROM u " +
		"LEFT JOIN (SELECT k, sum(x) AS s FROM e GROUP BY k) ON k = id AND s > z"
	ttl := "SET 'table.exec.state.ttl' = '1 d';" // so that its state cannot be emitted again
	old := compile(t, ttl+fmt.Sprintf(text, "a"))
	u, err := compile(t, ttl+fmt.Sprintf(text, "b")).After(old, false)
	if err != nil || waysOf(u) != "derive" || summary(u.Fates) != "" {
		t.Fatalf("got %s with %q, %v", waysOf(u), summary(u.Fates), err)
	}
	checkGuards(t, old, u.Job)
}

func describedGraph(t *testing.T, j *Job) dataflow.Graph {
	t.Helper()
	built, err := j.Build(nil)
	if err != nil {
		t.Fatal(err)
	}
	g, err := pack.Describe(built)
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func TestTheOnlyCopyOfARemovedFlowStays(t *testing.T) {
	const text = tables + "CREATE MATERIALIZED VIEW v AS SELECT %s FROM (SELECT id FROM orders %s)"
	for _, columns := range []string{"id", "sum(id) AS s"} {
		old := compile(t, fmt.Sprintf(text, columns, "UNION ALL SELECT user_id FROM users"))
		for lost, want := range map[string]string{"": "rebuild", "7 are deleted": "continue"} {
			u, err := compile(t, fmt.Sprintf(text, columns, "")).Upgrade(old, change.Facts{Observer: change.Observer{Lost: func(change.Reread) string { return lost }}})
			if err != nil || waysOf(u) != want || lost != "" && u.Changes[0].Reads != nil {
				t.Errorf("%s: got %+v, %v; want %s", columns, u.Changes, err, want)
			}
		}
	}
}

// State that gets a narrower type needs consent, once, also if no column of the old view shows that type.
func TestNarrowingStateNeedsConsent(t *testing.T) {
	const total = "k, count(*) AS n, sum(x) AS s FROM e GROUP BY k"
	for _, c := range []struct {
		query, between, from, to string
		losses                   int
	}{
		{total, "k, count(*) AS n FROM e GROUP BY k", "DOUBLE", "INT", 1},
		{total, "", "DOUBLE", "INT", 1},
		{total, "", "BIGINT", "INT", 0},
		{"avg(x) AS a FROM e", "", "DOUBLE", "INT", 1},
		{"avg(x) AS a FROM e", "", "INT", "DOUBLE", 0},
		{"count(x) AS n FROM e", "", "DOUBLE", "INT", 0},
		{"k FROM e GROUP BY k HAVING max(x) > 1", "", "DECIMAL(9, 2)", "DECIMAL(9, 1)", 1},
		{"count(*) AS n FROM e GROUP BY x", "", "DOUBLE", "INT", 1},
	} {
		version := func(query, x string) *Job {
			text := strings.NewReplacer("x @t", "x "+x, "@t", "INT").Replace(continuedTables)
			return compile(t, text+"CREATE MATERIALIZED VIEW v AS SELECT "+query)
		}
		job, facts := version(c.query, c.from), change.Facts{Observer: expiredInputs}
		if c.between != "" {
			u, err := version(c.between, c.from).Upgrade(job, facts)
			job = mustIn(t)(mustIn(t)(u.Job, err).Published())
		}
		_, err := version(c.query, c.to).Upgrade(job, facts)
		if strings.Count(fmt.Sprint(err), "may round") != c.losses || c.losses == 0 && err != nil {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

// A DISTINCT that is added below an aggregate starts empty, and leaves the totals to that aggregate.
func TestTotalsOutlastADistinctBelowThem(t *testing.T) {
	version := func(distinct string) *Job {
		return compile(t, strings.ReplaceAll(continuedTables, "@t", "INT")+
			"CREATE MATERIALIZED VIEW v AS SELECT k, sum(x) AS s FROM (SELECT "+distinct+" k, x, y FROM e) GROUP BY k")
	}
	old, next := version(""), version("DISTINCT")
	u, err := next.Upgrade(old, change.Facts{Observer: expiredInputs, Force: true})
	if err != nil {
		t.Fatal(err)
	}
	h, scratch := streamtest.Run(t, testJobOf(t, old)), streamtest.Run(t, testJobOf(t, next))
	for i, x := range []int{1, 20, 300, 300} {
		if i == 2 {
			h.Upgrade(testJobOf(t, u.Job))
		}
		records := [][]byte{fmt.Appendf(nil, `{"k":1,"x":%d,"y":1,"ts":"2026-01-01 00:00:00"}`, x)}
		streamtest.PushAll(h, "e", records)
		streamtest.PushAll(scratch, "e", records)
	}
	if got, want := rowsOfViews(h, u.Job), rowsOfViews(scratch, next); len(got) != 1 || !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// The old totals have the rows of the table already, so a query that reads it again does not inherit them.
func TestATableThatIsReadAgainDoesNotCountTwice(t *testing.T) {
	long := column.Of(column.KindLong)
	lake := fakeLake{"sales": {Schema: column.NewSchema(column.Col("k", long), column.Col("v", long))}}
	version := func(filter string) *Job {
		return compileSpark(t, strings.ReplaceAll(continuedTables, "@t", "INT")+
			"CREATE MATERIALIZED VIEW v AS SELECT k, sum(v) AS s FROM sales LEFT JOIN u ON k = id "+filter+" GROUP BY k",
			Options{Tables: lake})
	}
	onlyTopics := change.Observer{Input: func(r change.Reread) (change.Input, error) {
		if r.Table == "sales" {
			return change.Input{}, nil
		}
		return afterRetention(r)
	}}
	u, err := version("WHERE z > 1 OR v > 0").Upgrade(version(""), change.Facts{Observer: onlyTopics, Force: true})
	if err != nil || waysOf(u) != "continue" || strings.Contains(fmt.Sprint(u.Changes[0].Loses), "count twice") {
		t.Errorf("got %+v, %v", u.Changes, err)
	}
}
