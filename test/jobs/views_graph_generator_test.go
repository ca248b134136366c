package jobs

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// All relations of a graph have these columns, so that any view can read any other.
const graphColumns = "k INT, n BIGINT, ts TIMESTAMP"

// eventDelay is that of all watermarks. Records are out of order by less, so none is late.
const eventDelay = 5 * time.Second

// graphOrigin is when the events and the clock of a graph begin. The date changes two minutes later.
var graphOrigin = time.Date(2024, 2, 28, 23, 58, 0, 0, time.UTC)

// A viewShape is a query over the relations $A and $B.
type viewShape struct {
	query string
	batch string // for DuckDB, if it differs; the windows up to $CLOSED have closed
	// needsTime says that ts must be an event time in the inputs, and keepsTime that it then is one in the result.
	needsTime, keepsTime bool
}

var (
	filterShape = viewShape{query: "SELECT k, n, ts FROM $A WHERE n % 3 <> 0", keepsTime: true}
	groupShape  = viewShape{query: "SELECT k, sum(n) AS n, max(ts) AS ts FROM $A GROUP BY k"}
	gapShape    = viewShape{query: "SELECT 0 AS k, a.n - b.n AS n, a.ts " +
		"FROM (SELECT sum(n) AS n, max(ts) AS ts FROM $A) a CROSS JOIN (SELECT sum(n) AS n FROM $B) b"}
	tumbleShape = viewShape{
		query: "SELECT k, sum(n) AS n, window_time AS ts FROM TABLE(TUMBLE(TABLE $A, DESCRIPTOR(ts), INTERVAL '1' MINUTE)) " +
			"GROUP BY k, window_start, window_end, window_time",
		batch: "SELECT k, sum(n) AS n, e - INTERVAL 1 MILLISECOND AS ts " +
			"FROM (SELECT k, n, date_trunc('minute', ts) + INTERVAL 1 MINUTE AS e FROM $A) WHERE e <= $CLOSED GROUP BY k, e",
		needsTime: true, keepsTime: true,
	}
)

// viewShapes has a shape twice to make it more likely.
var viewShapes = []viewShape{
	filterShape, groupShape, gapShape, gapShape, tumbleShape, tumbleShape,
	{query: "SELECT k, n, ts FROM $A UNION ALL SELECT k, n + 1, ts FROM $B", keepsTime: true},
	{query: "SELECT k, n, ts FROM $A QUALIFY row_number() OVER (PARTITION BY k ORDER BY n DESC, ts DESC) = 1"},
	{query: "SELECT a.k, sum(a.n + coalesce(b.n, 100)) AS n, max(b.ts) AS ts " +
		"FROM $A a LEFT JOIN $B b ON a.k = b.k GROUP BY a.k"},
	{query: "SELECT k, n, ts FROM $A a WHERE NOT EXISTS (SELECT 1 FROM $B b WHERE b.k = a.k AND b.n > a.n)"},
	{query: "SELECT k, n, ts FROM $A WHERE ts > now() - INTERVAL 90 SECONDS AND ts <= now()"},
	{query: "SELECT k, count(*) AS n, min(ts) AS ts FROM $A WHERE CAST(ts AS DATE) = current_date GROUP BY k"},
	{
		query: "SELECT a.k, count(*) AS n, max(b.ts) AS ts FROM $A a JOIN $B b " +
			"ON a.k = b.k AND b.ts BETWEEN a.ts AND a.ts + INTERVAL 1 MINUTE GROUP BY a.k",
		needsTime: true,
	},
	{
		query: "SELECT k, count(*) AS n, window_end AS ts " +
			"FROM TABLE(HOP(TABLE $A, DESCRIPTOR(ts), INTERVAL '1' MINUTE, INTERVAL '2' MINUTE)) " +
			"GROUP BY k, window_start, window_end",
		batch: "SELECT k, count(*) AS n, e AS ts FROM (SELECT k, date_trunc('minute', ts) + to_minutes(i) AS e " +
			"FROM $A, range(1, 3) r(i)) WHERE e <= $CLOSED GROUP BY k, e",
		needsTime: true, keepsTime: true,
	},
}

// A relation is the topic, a table that the test writes, or a view.
type relation struct {
	name  string
	timed bool // ts is an event time

	viewShape
	job    int // -1 unless it is a view
	inputs []*relation
}

// upstream returns the relation after all that it reads, directly or not. It does not look behind a leaf.
func (r *relation) upstream(isLeaf func(*relation) bool) (all []*relation) {
	var visit func(*relation)
	visit = func(next *relation) {
		if slices.Contains(all, next) {
			return
		}
		if isLeaf == nil || !isLeaf(next) {
			for _, in := range next.inputs {
				visit(in)
			}
		}
		all = append(all, next)
	}
	visit(r)
	return all
}

// A viewGraph has views in jobs. A view reads only earlier views, of its own job or of one with a lower number.
type viewGraph struct {
	topic         *relation
	tables, views []*relation
	jobs          int
}

func newViewGraph(tables int) *viewGraph {
	g := &viewGraph{topic: &relation{name: "events", timed: true, job: -1}}
	for i := range tables {
		g.tables = append(g.tables, &relation{name: fmt.Sprint("t", i), job: -1})
	}
	return g
}

func isUntimed(r *relation) bool { return !r.timed }

func (g *viewGraph) add(job int, shape viewShape, inputs ...*relation) *relation {
	v := &relation{name: viewName(len(g.views)), viewShape: shape, job: job, inputs: inputs}
	v.timed = shape.keepsTime && !slices.ContainsFunc(inputs, isUntimed)
	g.views, g.jobs = append(g.views, v), max(g.jobs, job+1)
	return v
}

// randomGraph returns three to five views in up to four jobs, with a diamond or a watermark that crosses jobs.
func randomGraph(r *rand.Rand) *viewGraph {
	g := newViewGraph(1 + r.IntN(2))
	if r.IntN(2) == 0 {
		g.add(0, filterShape, g.topic)
	}
	for size := pick(r, 3, 3, 3, 3, 4, 4, 5); len(g.views) < size; {
		shape := pick(r, viewShapes...)
		candidates := slices.Concat([]*relation{g.topic}, g.tables, g.views, g.views, g.views)
		if shape.needsTime {
			candidates = slices.DeleteFunc(candidates, isUntimed)
		}
		inputs := []*relation{pick(r, candidates...)}
		if strings.Contains(shape.query, "$B") {
			// Those that share an input with the first make a diamond.
			related := slices.DeleteFunc(slices.Clone(candidates), func(other *relation) bool {
				return other == inputs[0] || !g.shareTable(inputs[0], other)
			})
			inputs = append(inputs, pick(r, slices.Concat(candidates, slices.Repeat(related, 8))...))
		}
		job := max(inputs[0].job, inputs[len(inputs)-1].job) + pick(r, 0, 1, 1, 2)
		g.add(min(max(job, 0), g.jobs, 3), shape, inputs...)
	}
	if !slices.ContainsFunc(g.views, g.crossesJobs) {
		return randomGraph(r)
	}
	g.tables = slices.DeleteFunc(g.tables, func(table *relation) bool { return !g.reads(table) })
	return g
}

// shareTable reports whether a table or a view is upstream of two relations.
func (g *viewGraph) shareTable(a, b *relation) bool {
	isShared := func(r *relation) bool { return r != g.topic && slices.Contains(a.upstream(nil), r) }
	return slices.ContainsFunc(b.upstream(nil), isShared)
}

// crossesJobs reports whether a view needs the watermark of another job, or closes a diamond through one.
func (g *viewGraph) crossesJobs(v *relation) bool {
	a, b := v.inputs[0], v.inputs[len(v.inputs)-1]
	isForeign := func(in *relation) bool { return in.job >= 0 && in.job != v.job }
	return (isForeign(a) || isForeign(b)) && (v.needsTime || a != b && g.shareTable(a, b))
}

func (g *viewGraph) reads(input *relation) bool {
	return slices.ContainsFunc(g.views, func(v *relation) bool { return slices.Contains(v.inputs, input) })
}

func followsClock(v *relation) bool {
	return strings.Contains(v.query, "now()") || strings.Contains(v.query, "current_date")
}

// withInputs puts the names of one or two inputs into a query.
func withInputs(query string, names []string) string {
	return strings.NewReplacer("$A", names[0], "$B", names[len(names)-1]).Replace(query)
}

// file returns the SQL of a job.
func (g *viewGraph) file(job int) string {
	var statements []string
	write := func(format string, args ...any) {
		if s := fmt.Sprintf(format+";\n", args...); !slices.Contains(statements, s) {
			statements = append(statements, s)
		}
	}
	delay := fmt.Sprint("INTERVAL ", eventDelay.Seconds(), " SECONDS")
	write("SET 'pipeline.name' = 'job%d'", job)
	for _, v := range g.views {
		if v.job != job {
			continue
		}
		var names []string
		for _, in := range v.inputs {
			name := in.name
			switch {
			case in == g.topic:
				write("CREATE TABLE %s (%s, WATERMARK FOR ts AS ts - %s) WITH ('connector' = 'kafka', 'topic' = '%[1]s')",
					name, graphColumns, delay)
			case in.job != job && (v.timed || v.needsTime):
				name += "_timed"
				write("CREATE TEMPORARY VIEW %s AS SELECT * FROM %s WATERMARK ts DELAY OF %s", name, in.name, delay)
			}
			names = append(names, name)
		}
		write("CREATE MATERIALIZED VIEW %s AS %s", v.name, withInputs(v.query, names))
	}
	return strings.Join(statements, "")
}

// batchQuery returns the query of a view for DuckDB.
func (r *relation) batchQuery(inputs []string, now, closed time.Time) string {
	return strings.NewReplacer(
		"now()", timeLiteral(now), "current_date", timeLiteral(now)+"::DATE", "$CLOSED", timeLiteral(closed),
	).Replace(withInputs(cmp.Or(r.batch, r.query), inputs))
}

func timeLiteral(t time.Time) string {
	return "TIMESTAMP '" + t.Format("2006-01-02 15:04:05.000") + "'"
}

// dependsOn reports whether a job is another one, or reads what that writes, directly or not.
func (g *viewGraph) dependsOn(job, other int) bool {
	through := func(in *relation) bool { return in.job != job && g.dependsOn(in.job, other) }
	return job == other || slices.ContainsFunc(g.views, func(v *relation) bool {
		return v.job == job && slices.ContainsFunc(v.inputs, through)
	})
}

// A graphRow is a record of the topic or a row of a table.
type graphRow struct{ k, n, second int }

// time is never on a whole second, so that no watermark comes close to the end of a window.
func (r graphRow) time() time.Time {
	return graphOrigin.Add(time.Duration(r.second)*time.Second + 500*time.Millisecond)
}
