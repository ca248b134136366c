package jobs

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

const revenue = "select shop, orders, revenue from gold.revenue order by shop"

// starter returns a new project whose environment prod is a cluster of its own.
func starter(t *testing.T) (f folder, address string) {
	parent := newFolder(t)
	parent.Weir("init", "shop")
	f, address = parent.below("shop"), startProduction(t)
	f.Edit("weir.yaml", "environments:\n", fmt.Sprintf("environments:\n  prod: {cluster: %q, parameters: {least_price: 1}}\n  staging: {cluster: %[1]q, inherit: prod}\n", address))
	f.Edit("weir.yaml", "archive: true", "coverage: warn\narchive: true") // these tests change its flow, and accept that
	return f, address
}

func TestApply(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	f, address := starter(t)
	git := func(args ...string) string {
		return strings.TrimSpace(rig.Run(t, exec.Command("git", append([]string{"-C", f.Dir}, args...)...)))
	}
	for _, args := range []string{"init", "config user.email ada@example.com", "config user.name Ada", "add .", "commit --no-gpg-sign -m first"} {
		git(strings.Fields(args)...)
	}
	f.applies("create topic:orders, create shop-archive, create orders, create silver, create gold, create nightly, create shop")
	client, err := api.NewClient(api.Options{Addresses: []string{address}})
	if err != nil {
		t.Fatal(err)
	}
	record, err := client.Project(t.Context(), "shop")
	if err != nil || record.Commit != git("rev-parse", "HEAD") || record.Dirty || record.User != "ada@example.com" || record.Revision != 2 {
		t.Fatalf("after one apply and one that changed nothing, the record is %+v (%v)", record, err)
	}
	f.Refuses("runs the environment prod of shop, and not staging", "apply", "--env", "staging")
	f.Refuses("runs the environment prod of shop, and not dev", "apply", "--job-manager", address)

	order := func(id int, shop string, price float64) {
		line := fmt.Sprintf(`{"id": %d, "shop": %q, "price": %v, "at": "2026-03-01T12:00:00Z"}`, id, shop, price)
		if _, err := f.Try(line, "topic", "write", "orders", "--env", "prod"); err != nil {
			t.Fatal(err)
		}
	}
	order(1, "North", 2)
	order(2, "North", 0.5)
	order(3, "South", 4)
	f.answers("north,1,2.00 south,1,4.00", revenue, "--env", "prod")

	f.Edit("sql/silver.sql", "lower(shop)", "upper(shop)")
	f.Refuses("tests fail", "apply", "--env", "prod", "--yes")
	f.Edit("sql/silver.test.yaml", "shop: north", "shop: NORTH")
	f.Edit("weir.yaml", "least_price: 1}", "least_price: 3}")
	f.Edit("weir.yaml", "partitions: 1", "partitions: 2")
	f.applies("change topic:orders, change orders, rebuild silver")
	order(4, "North", 2)
	order(5, "North", 5)
	f.answers("NORTH,2,7.00 SOUTH,1,4.00", revenue, "--env", "prod")

	f.Weir("stop", "gold", "--env", "prod")
	f.Edit("dags/nightly.yaml", "0 2 *", "0 4 *")
	f.Weir("dag", "submit", "dags/nightly.yaml", "--env", "prod")
	f.Edit("dags/nightly.yaml", "0 4 *", "0 2 *")
	f.applies("start gold, change nightly")

	f.Edit("weir.yaml", "partitions: 2", "partitions: 1")
	f.Edit("dags/nightly.yaml", "0 2 *", "0 3 *")
	f.applies("change nightly")
	f.Edit("weir.yaml", "partitions: 1", "partitions: 2")

	if err := os.Rename(filepath.Join(f.Dir, "sql/gold.sql"), filepath.Join(f.Dir, "sql/revenue.sql")); err != nil {
		t.Fatal(err)
	}
	f.Refuses("sql/gold.test.yaml:1:1: these are the tests of gold.sql", "apply", "--env", "prod")
	f.Edit("weir.yaml", "topics:", "ignore: [dags, gold.test.yaml]\ntopics:")
	f.applies("remove nightly!, rename gold")
	f.Edit("sql/revenue.sql", "CREATE", "SET 'pipeline.name' = 'gold'; CREATE")
	f.applies("change gold")
	order(6, "South", 10)
	f.answers("NORTH,2,7.00 SOUTH,2,14.00", revenue, "--env", "prod")
	f.Weir("status", "--env", "prod")

	f.Edit("flows/orders.yaml", "flow: orders", "flow: sales")
	if got, want := f.steps("--dry-run"), "rename orders"; got != want {
		t.Errorf("the plan for a renamed flow is %q, want %q", got, want)
	}
	f.Edit("flows/orders.yaml", "flow: sales", "flow: orders")
	f.Edit("weir.yaml", "ignore: [", "ignore: [revenue.sql, ")
	f.applies("release gold.revenue, remove gold!")
	order(7, "South", 100)
	f.Edit("weir.yaml", "ignore: [revenue.sql, ", "ignore: [")
	f.applies("start gold")
	f.answers("NORTH,2,7.00 SOUTH,3,114.00", revenue, "--env", "prod")

	f.Edit("weir.yaml", "time_zone: UTC", "time_zone: Europe/Oslo")
	if plan := f.Weir("apply", "--env", "prod", "--dry-run"); !strings.Contains(plan, "from UTC to Europe/Oslo") {
		t.Errorf("the plan for another time zone is\n%s", plan)
	}
}

// A view that only appends is read as appends, so its reader is rebuilt with it.
func TestApplyRebuildsReadersOfAppends(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	f := newFolder(t)
	f.Write("weir.yaml", fmt.Sprintf("project: p\ntopics: {n: }\nenvironments: {prod: {cluster: %q}}\n", startProduction(t)))
	const source = "CREATE TABLE n (v BIGINT) WITH ('connector' = 'kafka', 'topic' = 'n');\n"
	f.Write("first.sql", source+"CREATE MATERIALIZED VIEW s.first AS SELECT v FROM n; CREATE MATERIALIZED VIEW s.count AS SELECT count(*) AS n FROM n")
	f.Write("sum.sql", "CREATE MATERIALIZED VIEW s.sum AS SELECT sum(v) AS total FROM s.first")
	f.Write("once.sql", "CREATE MATERIALIZED VIEW s.once AS SELECT * FROM (VALUES (1)) AS t (v)")
	f.applies("create topic:n, create first, create once, create sum")
	if _, err := f.Try("{\"v\": 1}\n{\"v\": 2}\n", "topic", "write", "n", "--env", "prod"); err != nil {
		t.Fatal(err)
	}
	f.answers("3", "select total from s.sum", "--env", "prod")

	f.Edit("first.sql", "SELECT v FROM", "SELECT v * 10 AS v, v AS plain FROM")
	f.Edit("once.sql", "(1)", "(2)")
	f.applies("rebuild first, rebuild once, rebuild sum")
	f.answers("30,2", "select total, v from s.sum, s.once", "--env", "prod")

	f.Edit("first.sql", "; CREATE MATERIALIZED VIEW s.count AS SELECT count(*) AS n FROM n", "")
	f.applies("release s.count, change first!")
	f.Weir("status", "--env", "prod")
}

// A flow's rows stay in its table whatever becomes of the flow, so a plan that would double them or leave some out says so.
func TestApplyKnowsWhoWroteATable(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	f := newFolder(t)
	f.Write("weir.yaml", fmt.Sprintf("project: p\ntopics: {n: }\nignore: [none]\nenvironments: {prod: {cluster: %q}}\n", startProduction(t)))
	f.Write("f.yaml", "flow: f\nsource: {kafka: {topic: n, fields: {v: long}}}\nsteps: [{select: [v]}]\nsink: {delta: b.t}\n")
	f.applies("create topic:n, create f")
	f.Edit("f.yaml", "b.t", "b.typo")
	f.applies("change f!")
	f.Edit("f.yaml", "b.typo", "b.t")
	f.applies("change f!")

	f.Edit("weir.yaml", "none", "f.yaml")
	f.applies("remove f!")
	f.Edit("weir.yaml", "f.yaml", "none")
	f.Edit("f.yaml", "flow: f", "flow: g")
	f.applies("create g!")
	f.Edit("f.yaml", "flow: g", "flow: f")
	f.applies("rename g")

	f.Edit("weir.yaml", "ignore:", "alerts: {on: f, restart_loop: true, to: opz}\nignore:")
	f.Refuses("weir.yaml:3:41: neither the environment prod nor its cluster has the channel opz", "apply", "--env", "prod", "--dry-run")
}

// A function that cannot be loaded keeps its job restarting, from which an apply must lead out.
func TestApplyEndsThoughAJobKeepsFailing(t *testing.T) {
	testenv.Part(t, "projects") // it takes up to a minute, most of which it waits
	t.Parallel()
	usePython(t)
	f := newFolder(t)
	const declarations = "CREATE FUNCTION h(v BIGINT) RETURNS BIGINT LANGUAGE PYTHON DETERMINISTIC AS 'm.h';"
	const source = "CREATE TABLE n (v BIGINT) WITH ('connector' = 'kafka', 'topic' = 'n');\n"
	f.Write("weir.yaml", fmt.Sprintf("project: p\ntopics: {n: }\nignore: [none]\nenvironments: {prod: {cluster: %q}}\n", startProduction(t)))
	f.Write("functions/h.sql", declarations)
	f.Write("functions/m.py", "def h(v): return v + 1\n")
	f.Write("old.sql", source+"CREATE MATERIALIZED VIEW s.old AS SELECT h(v) AS v FROM n")
	f.applies("create topic:n, create old")
	write := func(record string) {
		if _, err := f.Try(record, "topic", "write", "n", "--env", "prod"); err != nil {
			t.Fatal(err)
		}
	}
	write(`{"v": 1}`)
	f.answers("2", "select v from s.old", "--env", "prod")

	f.Edit("functions/m.py", "def", "import no_such_module\ndef")
	f.Write("new.sql", source+"CREATE MATERIALIZED VIEW s.new AS SELECT h(v) AS v FROM n")
	f.Timeout *= 3 // for five restarts with back-off, each of which starts Python
	f.Refuses("keeps failing", "apply", "--env", "prod")
	f.Edit("functions/m.py", "import no_such_module\n", "")
	f.Edit("weir.yaml", "none", "new.sql")
	f.Apply("--env", "prod", "--yes")
	write(`{"v": 2}`)
	f.answers("2 3", "select v from s.old order by v", "--env", "prod")
}

func TestRebuildSaysWhatADAGHasYetToDo(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	f, _ := starter(t)
	f.Weir("apply", "--env", "prod")
	if got, want := f.Weir("rebuild", "silver.orders", "--env", "prod", "--yes"), "rebuilt silver.orders, gold.revenue\nnot rebuilt until the next run: gold.days\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestDevReloads(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	f := newFolder(t)
	f.Weir("init")
	servers := []string{"--sql-listen", "127.0.0.1:0", "--metastore-listen", "127.0.0.1:0"}
	d := f.dev(servers...)
	for _, port := range []string{d.Expect(`SQL server psql -h 127.0.0.1 -p (\d+)`)[1], d.Expect(`metastore thrift://127.0.0.1:(\d+)`)[1]} {
		c, err := net.Dial("tcp", "127.0.0.1:"+port)
		if err != nil {
			t.Fatal(err)
		}
		c.Close()
	}
	d.Expect("is up to date")
	below := f.below("sql")
	below.answers("north,2,5.75 south,1,4.00 west,1,12.00", revenue)

	f.Edit("sql/gold.sql", "sum(price)", "sum(prise)")
	d.Expect(`^sql/gold.sql:2:\d+: .*prise`)
	f.Edit("sql/gold.sql", "sum(prise)", "max(price)")
	d.Expect("done: rebuild job gold")
	below.answers("north,2,3.50 south,1,4.00 west,1,12.00", revenue)

	_ = d.Stop(syscall.SIGINT)
	f.Edit("sql/gold.sql", "max(price)", "min(price)")
	f.dev(servers...).Expect("is up to date")
	below.answers("north,2,2.25 south,1,4.00 west,1,12.00", revenue)
	below.answers("5", "select count(*) from bronze.orders") // the sample was written once
}

// largeProject returns a project of which each five resources are a topic, a flow, two views and a DAG. The last view
// joins that of the five before, whose file comes later in the folder. depth is how many of those form a chain.
func largeProject(b *testing.B, address string, n, depth int) folder {
	f, topics := newFolder(b), ""
	for i := range n / 5 {
		topics += fmt.Sprintf("  t%d: {partitions: 1}\n", i)
		f.Write(fmt.Sprintf("flows/f%d.yaml", i), fmt.Sprintf("flow: f%d\nsource: {kafka: {topic: t%[1]d, fields: {id: long, v: long}}}\nsteps: [{where: v > 0}, {select: [id, v]}]\nsink: {delta: bronze.t%[1]d}\n", i))
		f.Write(fmt.Sprintf("sql/s%d.sql", i), fmt.Sprintf("CREATE MATERIALIZED VIEW silver.t%d AS SELECT id, sum(v) AS v FROM bronze.t%[1]d GROUP BY id", i))
		before := fmt.Sprintf("gold.t%d", i-1)
		if i%depth == 0 {
			before = fmt.Sprint("bronze.t", i)
		}
		f.Write(fmt.Sprintf("sql/g%05d.sql", n-i), fmt.Sprintf("CREATE MATERIALIZED VIEW gold.t%d AS SELECT a.id, a.v + b.v AS v FROM silver.t%[1]d a JOIN %s b ON a.id = b.id", i, before))
		f.Write(fmt.Sprintf("dags/d%d.yaml", i), fmt.Sprintf("dag: d%d\nschedule: '@daily'\ntasks: {copy: {sql: 'CREATE OR REPLACE TABLE night.t%[1]d AS SELECT * FROM gold.t%[1]d'}}\n", i))
	}
	f.Write("weir.yaml", fmt.Sprintf("project: large\nenvironments: {prod: {cluster: %q}}\ntopics:\n%s", address, topics))
	return f
}

// BenchmarkFirstApply deploys 500 resources to an empty cluster.
func BenchmarkFirstApply(b *testing.B) {
	for b.Loop() {
		b.StopTimer()
		f := largeProject(b, startProduction(b), 500, 2)
		f.Timeout *= 10
		b.StartTimer()
		f.steps()
	}
}

// BenchmarkUnchangedPlan runs weir apply --dry-run for 500 resources, against a cluster that runs them.
func BenchmarkUnchangedPlan(b *testing.B) {
	f := largeProject(b, startProduction(b), 500, 2)
	f.Timeout *= 10
	f.steps()
	for b.Loop() {
		if steps := f.steps("--dry-run"); steps != "" {
			b.Fatalf("the plan has %s", steps)
		}
	}
}

// BenchmarkPlan runs weir apply --dry-run for projects that are not deployed.
func BenchmarkPlan(b *testing.B) {
	address := startProduction(b)
	for _, n := range []int{500, 5000} {
		f := largeProject(b, address, n, n)
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			f := f
			f.TB = b
			for b.Loop() {
				if steps := strings.Count(f.steps("--dry-run"), "create "); steps != n {
					b.Fatalf("the plan has %d steps", steps)
				}
			}
		})
	}
}

// The values of dev reach no cluster but that of weir dev, whichever command is used.
func TestDevStaysOnTheLaptop(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	address := newFolder(t).Start("jobmanager", "--listen", "127.0.0.1:0", "--task-managers", "127.0.0.1:0").REST()
	f := newFolder(t)
	f.Weir("init")
	for _, command := range []string{"apply", "run flows/orders.yaml", "upgrade orders flows/orders.yaml", "run dags/nightly.yaml", "dag submit dags/nightly.yaml"} {
		f.Refuses("is not one of weir dev", append(strings.Fields(command), "--job-manager", address)...)
	}
	f.Edit("weir.yaml", "environments:\n", fmt.Sprintf("environments:\n  prod: {cluster: %q}\n", address))
	for _, command := range []string{"apply", "check", "run flows/orders.yaml"} {
		f.Refuses("flows/orders.yaml:2:14: the parameter least_price has no value in the environment prod", append(strings.Fields(command), "--env", "prod")...)
	}
}
