package project

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/sqljob"
)

func loadGoal(t *testing.T, project, clause string) (*Project, error) {
	return load(t, "", files{
		config.FileName: projectFile + project, "a.sql": viewOf("silver.a", "bronze.orders"),
		"b.sql": "CREATE MATERIALIZED VIEW gold.b " + clause + " AS SELECT count(*) AS n FROM silver.a;",
	})
}

func TestGoalsSetIntervals(t *testing.T) {
	for _, tt := range []struct{ project, clause, want string }{
		{"", "TARGET_LAG = DOWNSTREAM", "0s 0s 0s "},
		{"", "FRESHNESS = INTERVAL '1' MINUTE", "54s 54s 54s "},
		{"freshness: 1h\n", "TARGET_LAG = '20 Seconds'", "18s 18s 18s "},
		{"freshness: 1h\nenvironments: {dev: {freshness: 1m}}\n", "TARGET_LAG = '1 day'", "54s 54s 54s "},
		{"jobs: {orders: {checkpoint_interval: 5m}}\n", "TARGET_LAG = '1m'", "the checkpoint interval of orders (5m0s)"},
		{"", "FRESHNESS = INTERVAL '1' MONTH", "a freshness goal is a positive number"},
		{"", "FRESHNESS = 5", "a freshness goal is a positive number"},
		{"", "TARGET_LAG = '1m' SCHEDULE EVERY 1 HOUR", "remove the freshness goal or the schedule"},
	} {
		p, err := loadGoal(t, tt.project, tt.clause)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(p.Warnings)
			for _, j := range p.Jobs {
				got += p.Request(j).Options.Checkpoint.Interval.String() + " "
			}
		}
		if !strings.Contains(got, tt.want) {
			t.Errorf("%s%s: got %q, want %q", tt.project, tt.clause, got, tt.want)
		}
	}
}

func TestRemovingAGoalResetsIntervalsAndRebuildsNothing(t *testing.T) {
	before, err := loadGoal(t, "", "TARGET_LAG = '1 hour'")
	if err != nil {
		t.Fatal(err)
	}
	now, err := loadGoal(t, "", "")
	if err != nil {
		t.Fatal(err)
	}
	was, is := before.Jobs[2].Definition.(*sqljob.Job), now.Jobs[2].Definition.(*sqljob.Job)
	u, err := is.After(was, false)
	if err != nil || len(u.Replaced)+len(u.Rereads) > 0 || u.Drops {
		t.Errorf("the upgrade is %+v, %v", u, err)
	}
	if a, b := was.Compiled.Views[0].Definition, is.Compiled.Views[0].Definition; a != b {
		t.Errorf("the definition %q became %q", a, b)
	}
	for i, j := range now.Jobs {
		s, applied := &Step{request: now.Request(j)}, before.Jobs[i].optionsDigest()
		(&jobPlanner{basis: &basis{Plan: new(Plan)}}).resetInterval(s, applied)
		if got := s.request.Options.Checkpoint.Interval; got != checkpoint.DefaultInterval || applied == j.optionsDigest() {
			t.Errorf("%s gets the interval %v, and its options change from %q to %q", j.Name, got, applied, j.optionsDigest())
		}
	}
}

func TestLookupTablesTakeNoShareOfAGoal(t *testing.T) {
	const view = `CREATE TABLE t (id BIGINT, now AS PROCTIME()) WITH ('connector' = 'kafka', 'topic' = 'orders');
		CREATE MATERIALIZED VIEW v AS SELECT t.id FROM t JOIN ref.ids FOR SYSTEM_TIME AS OF t.now AS r ON r.id = t.id`
	const flow = "flow: z\nsource: {delta: bronze.orders}\nsink: {delta: v}\n" +
		"steps: [{name: e, enrich: {table: ref.ids, by: id, add: {n: long}}}, {select: [n]}]"
	for _, tt := range []struct {
		goal, file, text string
		interval         time.Duration
		marked           bool
	}{
		{"freshness: 1m", "z.sql", view, 54 * time.Second, true},
		{"freshness: 1m", "z.yaml", flow, 54 * time.Second, true},
		{"freshness: 1m", "z.sql", view + " UNION ALL SELECT id FROM ref.ids", 26 * time.Second, false},
		{"", "z.sql", view, 0, true},
	} {
		const external = "external: {ref.ids: {columns: {id: long, n: long}}}\n"
		p := mustLoad(t, files{config.FileName: projectFile + external + tt.goal, tt.file: tt.text})
		marked := slices.ContainsFunc(p.Resources()[2].Outputs[0].Inputs, func(in api.Input) bool { return in.Lookup })
		if got := p.Request(p.Jobs[1]).Options.Checkpoint.Interval; got != tt.interval || marked != tt.marked {
			t.Errorf("got %v and %t, want %+v", got, marked, tt)
		}
	}
}
