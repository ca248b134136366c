package node_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/steps"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/stream"
)

const salesFlow = `flow: sales
source:
  kafka: {topic: orders, time: at, fields: {shop: string, price: double, at: timestamp}}
steps:
  - where: price > 0
  - where: shop <> 'secret'
  - name: totals
    window: {every: 1m, by: [shop], select: {mean: sum(price) / count()}}
sink:
  delta: {table: gold.sales}
errors:
  kafka: {topic: bad}
`

const ordersTable = `CREATE TABLE orders (id BIGINT, shop STRING, price DOUBLE, at TIMESTAMP(3), WATERMARK FOR at AS at)
  WITH ('connector' = 'kafka', 'topic' = 'orders', 'format' = 'json');
`

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// outlineOf returns the outline of a file as a job manager finds it, and a job with its graph.
func outlineOf(t *testing.T, file, text string) (*steps.Outline, *jobmanager.Info) {
	t.Helper()
	d, err := jobfile.Compile(t.Context(), builtin.Connectors(), file, []byte(text), jobfile.Options{})
	noError(t, err)
	built, err := d.Build(nil)
	noError(t, err)
	plan, err := dataflow.MakePlan(built.Graph(), 2, 0)
	noError(t, err)
	j := &jobmanager.Info{ID: "job-1", Phase: fsm.Running, Plan: plan}
	all := steps.Outlines{Connectors: builtin.Connectors(), Text: func(dataflow.JobID) ([]byte, error) { return d.Text(), nil }}
	return all.Of(t.Context(), j), j
}

// brief describes the steps of a job, and checks what holds for all jobs.
func brief(t *testing.T, o *steps.Outline, j *jobmanager.Info) string {
	t.Helper()
	all := o.Steps(j, nil, time.Time{})
	var text strings.Builder
	position, operators := map[string]int{}, 0
	for i, s := range all.Steps {
		position[s.Name], operators = i, operators+len(s.Operators)
		var inputs []int
		for _, e := range all.Edges {
			if from, earlier := position[e.From]; e.To == s.Name && !earlier {
				t.Errorf("%s comes before its input %s", s.Name, e.From)
			} else if e.To == s.Name {
				inputs = append(inputs, from)
			}
		}
		slices.Sort(inputs)
		fmt.Fprintf(&text, "\n%d %s %s %q line %d from %v", i, s.Role, s.Kind, s.Label, s.Line, inputs)
	}
	if operators != len(j.Plan.Graph.Operators) || len(position) != len(all.Steps) || all.Unknown != "" {
		t.Errorf("%d operators are in the steps %+v", len(j.Plan.Graph.Operators), all)
	}
	return all.Language + text.String()
}

func TestStepsAreThoseOfTheAuthor(t *testing.T) {
	for _, tt := range []struct{ file, text, want string }{
		{"sales.yaml", salesFlow, `flow
0 source kafka "orders" line 3 from []
1 step where "where" line 5 from [0]
2 step where "where" line 6 from [1]
3 step window "totals" line 7 from [2]
4 sink delta "gold.sales" line 10 from [3]
5 dead_letters kafka "bad" line 0 from [0 1 2 3 4]`},
		{"routes.yaml", `flow: routes
sources:
  a: {kafka: {topic: a, fields: {n: long}}}
  b: {files: {path: /in, fields: {n: long}}}
steps:
  - {name: counts, sql: {query: "SELECT n, count(*) AS c FROM input GROUP BY n"}}
  - route: {few: n < 3, many: otherwise}
sinks:
  few: {delta: {table: few, key: n}}
  many: {delta: {table: many, key: n}}
errors: drop
`, `flow
0 source kafka "a" line 3 from []
1 source files "/in" line 4 from []
2 step sql "counts" line 6 from [0 1]
3 step route "route" line 7 from [2]
4 sink delta "few" line 9 from [3]
5 sink delta "many" line 10 from [3]
6 dead_letters drop "dropped records" line 0 from [0 1 2 3 4 5]`},
		{"failover.yaml", `flow: failover
source: {kafka: a}
sink: {kafka: b, failover: {files: {path: /spare}}}
`, `flow
0 source kafka "a" line 2 from []
1 sink kafka "b, /spare" line 3 from [0]`},
		{"views.sql", ordersTable + `CREATE MATERIALIZED VIEW gold.shops AS
  SELECT shop, sum(price) AS revenue FROM orders
  WHERE price > 0
  GROUP BY shop;
CREATE MATERIALIZED VIEW gold.minutes AS
  SELECT window_start, shop, count(*) AS n FROM TABLE(TUMBLE(TABLE orders, DESCRIPTOR(at), INTERVAL '1' MINUTE))
  GROUP BY window_start, window_end, shop;
CREATE MATERIALIZED VIEW gold.pairs AS
  SELECT a.id, b.price * 2 AS twice FROM orders a
  LEFT JOIN orders b ON a.id = b.id;
CREATE MATERIALIZED VIEW gold.known AS SELECT shop = 'secret' AS known, count(*) AS n FROM orders GROUP BY shop = 'secret';`, `sql
0 source kafka "orders" line 1 from []
1 step where "where" line 0 from [0]
2 step aggregate "group by shop" line 6 from [1]
3 sink view "gold.shops" line 3 from [2]
4 step window "window by shop" line 9 from [0]
5 sink view "gold.minutes" line 7 from [4]
6 step join "left join on id" line 12 from [0]
7 step select "select" line 11 from [6]
8 sink view "gold.pairs" line 10 from [7]
9 step select "select" line 13 from [0]
10 step aggregate "aggregate" line 13 from [9]
11 sink view "gold.known" line 13 from [10]`},
	} {
		o, j := outlineOf(t, tt.file, tt.text)
		if got := brief(t, o, j); got != tt.want {
			t.Errorf("%s: got %s\nwant %s", tt.file, got, tt.want)
		}
	}
}

func TestStepsOfAGoJob(t *testing.T) {
	type row struct{ N int64 }
	built, err := stream.Build(nil, func(g *stream.Graph) error {
		rows := stream.Read(g, "numbers", gen.Sequence(1, func(n int64) row { return row{n} }))
		changes := stream.Map(rows, "changes", func(r row) stream.Change[row] { return stream.Change[row]{Row: r} }).DeadLetters()
		stream.Write(changes, "out", delta.Table("gold.numbers", delta.Key("N")))
		stream.WriteDeadLetters(g, "letters", delta.Table("quarantine.numbers"))
		return nil
	})
	noError(t, err)
	j := &jobmanager.Info{Plan: dataflow.Plan{Graph: built.Graph()}}
	want := `go
0 source gen "numbers" line 0 from []
1 step map "changes" line 0 from [0]
2 sink delta "gold.numbers" line 0 from [1]
3 dead_letters delta "quarantine.numbers" line 0 from [1]`
	if got := brief(t, steps.OfGraph(&j.Plan.Graph, builtin.Connectors()), j); got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

// reportsOf returns a report of each operator of each subtask, which change may adjust.
func reportsOf(j *jobmanager.Info, change func(*control.OperatorReport)) (all []jobmanager.SubtaskInfo) {
	for _, c := range j.Plan.Chains {
		for index := range c.Parallelism {
			for _, op := range c.Operators {
				r := control.OperatorReport{Operator: op, Subtask: dataflow.SubtaskID{Chain: c.ID, Index: index}, Lag: -1}
				change(&r)
				all = append(all, jobmanager.SubtaskInfo{OperatorReport: r})
			}
		}
	}
	return all
}

func TestLoadIsThatOfTheStepAndOneIsTheBottleneck(t *testing.T) {
	o, j := outlineOf(t, "sales.yaml", salesFlow)
	j.Slowest = j.Plan.Chains[0].Operators
	reports := reportsOf(j, func(r *control.OperatorReport) {
		if r.Subtask == (dataflow.SubtaskID{Chain: "source", Index: 1}) {
			r.Busy, r.Working = 1, map[dataflow.OperatorID]float64{"source": 0.25, "source fields": 0.125, "2 where": 0.5}[r.Operator]
		}
	})
	var loads []string
	all := o.Steps(j, reports, time.Time{}).Steps
	for _, s := range all {
		loads = append(loads, fmt.Sprint(s.Load, s.Bottleneck))
	}
	if got := strings.Join(loads, ", "); got != "0.375 false, 0 false, 0.5 true, 0 false, 0 false, 0 false" || o.Bottleneck(j, reports) != "where" {
		t.Errorf("the loads are %s", got)
	}
	if want := `The step "where" in line 6 is the bottleneck: subtask 1 of it is busy 50 % of the time`; !strings.HasPrefix(all[2].Why[0], want) || all[2].Detail != "shop <> 'secret'" {
		t.Errorf("the bottleneck is %+v", all[2])
	}
}

func TestASilentWindowNamesThePartitionThatHoldsItBack(t *testing.T) {
	o, j := outlineOf(t, "sales.yaml", salesFlow)
	noon := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	reports := reportsOf(j, func(r *control.OperatorReport) {
		r.Watermark, r.HeldBy = noon.UnixMicro(), "totals values/1"
		if r.Subtask.Chain == "source" {
			r.HeldBy = fmt.Sprint("orders-", r.Subtask.Index)
		}
		if r.Operator == "totals" {
			r.Timer = noon.Add(time.Minute).UnixMicro()
		}
	})
	want := `Its next window ends at 2026-01-01 12:01:00 UTC, but the watermark is at 2026-01-01 12:00:00 UTC, held back by partition orders-1 of the source "orders".`
	for _, s := range o.Steps(j, reports, noon).Steps {
		if window := s.Kind == "window"; s.Silent != window || window && strings.Join(s.Why, " ") != want {
			t.Errorf("%s: %v, %q", s.Name, s.Silent, s.Why)
		}
	}
	j.Phase, j.Reason = fsm.Restarting, "the disk is full"
	if s := o.Steps(j, reports, noon).Steps[3]; s.Silent || s.Why[0] != "The job is restarting: the disk is full." {
		t.Errorf("during a restart: %v, %q", s.Silent, s.Why)
	}
}

func TestAFileThatCannotBeReadLeavesTheOperators(t *testing.T) {
	_, j := outlineOf(t, "sales.yaml", salesFlow)
	all := steps.Outlines{Connectors: builtin.Connectors(), Text: func(dataflow.JobID) ([]byte, error) { return nil, api.Errorf(api.Internal, "the store is down") }}
	if got := all.Of(t.Context(), j).Steps(j, nil, time.Time{}); len(got.Steps) != len(j.Plan.Graph.Operators) || !strings.Contains(got.Unknown, "the store is down") {
		t.Errorf("got %+v", got)
	}
}
