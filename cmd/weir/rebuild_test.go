package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/web"
)

// A rebuildRig runs jobs over the topic "in", whose records each have n = 1, and records them as a project.
type rebuildRig struct {
	*cliRig
	record api.Project
}

func newRebuildRig(t *testing.T) *rebuildRig {
	r := &rebuildRig{newKafkaRig(t), api.Project{Name: "shop", Environment: "test", State: api.Applied}}
	r.linkShop(func(g *stream.Graph) error {
		type row struct{ ID, N int64 }
		stream.Write(stream.Read(g, "in", kafka.Topic("in", stream.JSON[row]())), "out", delta.Table("by_go"))
		return nil
	})
	r.start()
	r.add(20)
	return r
}

func (r *rebuildRig) add(n int) {
	var records []string
	for range n {
		records = append(records, fmt.Sprintf(`{"id": %d, "k": %d, "n": 1}`, r.produced, r.produced%5))
		r.produced++
	}
	r.produce(records...)
}

// run starts the job of a file, and waits until a table has some sum of n.
func (r *rebuildRig) run(file, text, table string, n int64) {
	r.Helper()
	r.says("", "run", r.write(file, text))
	r.holds(table, n)
}

// own adds running jobs to the project.
func (r *rebuildRig) own(jobs ...string) {
	for _, name := range jobs {
		j := must(r.Jobs.Job(name))
		r.record.Resources = append(r.record.Resources, api.Resource{Kind: api.JobResource, Name: name, Outputs: lineage.OfGraph(&j.Plan.Graph, builtin.Connectors())})
	}
	if stored, err := r.Cluster.Projects().Get(r.Context(), "shop"); err == nil {
		r.record.Revision = stored.Revision
	}
	must(r.Cluster.ProjectService.PutProject(r.Context(), r.record))
}

func (r *rebuildRig) holds(table string, n int64) {
	r.Helper()
	r.eventually(fmt.Sprint(n, " in ", table), func() bool { return r.view(table).n == n })
}

// is checks a table at once, because the command must have waited for it.
func (r *rebuildRig) is(table string, rows int, n int64) {
	r.Helper()
	if v := r.view(table); v.rows != rows || v.n != n {
		r.Fatalf("%s has %d rows with the sum %d, want %d with %d", table, v.rows, v.n, rows, n)
	}
}

func copyFlow(name, n, sink string) string {
	return fmt.Sprintf("flow: %s\nsource: {kafka: {topic: in, fields: {id: long, k: long, n: long}}}\nsteps: [{set: {n: %q}}]\n%s\n", name, n, sink)
}

func TestRebuildReplacesATableAndItsDependents(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	r := newRebuildRig(t)
	const sinks = "sink: {delta: {table: bronze.rows, commit_interval: 50ms}}\nerrors: {delta: bad.rows}"
	r.produce("no JSON")
	r.run("rows.yaml", copyFlow("rows", "n * 2", sinks), "bronze/rows", 40)
	r.run("silver.sql", "CREATE MATERIALIZED VIEW silver.rows AS SELECT id, k, n FROM STREAM bronze.rows;", "silver/rows", 40)
	r.run("gold.sql", "CREATE MATERIALIZED VIEW gold.sums AS SELECT k, sum(n) AS n FROM silver.rows GROUP BY k;", "gold/sums", 40)
	r.run("alien.sql", "CREATE MATERIALIZED VIEW alien.rows AS SELECT n FROM STREAM bronze.rows;", "alien/rows", 40)
	r.own("gold", "silver", "rows")
	r.says("is upgraded", "upgrade", "rows", r.write("rows.yaml", copyFlow("rows", "n * 3", sinks)))
	before := r.view("bronze/rows")

	r.says("1. The job rows rebuilds", "rebuild", "bronze.rows", "--dry-run")
	r.says("The job alien is not part of this rebuild", "rebuild", "bronze.rows", "--dry-run")
	r.refuses("give --yes", "rebuild", "bronze.rows")
	r.refuses("did you mean bronze.rows", "rebuild", "bronze.rowz")
	r.is("bronze/rows", 20, 40)

	r.says("silver.rows, gold.sums", "rebuild", "bronze.rows", "--yes")
	r.is("bronze/rows", 20, 60)
	r.is("silver/rows", 20, 60)
	r.is("gold/sums", 5, 60)
	r.is("bad/rows", 1, 0)
	if now := r.view("bronze/rows"); now.id != before.id {
		t.Errorf("the table %s became %s", before.id, now.id)
	}
	r.add(10)
	r.holds("gold/sums", 90)

	rows := must(r.Jobs.Job("rows"))
	r.says(`"done": true`, "rebuild", "silver.rows", "--yes", "-o", "json")
	if now := must(r.Jobs.Job("rows")); now.ID != rows.ID || now.Attempt != rows.Attempt {
		t.Error("the job upstream was restarted")
	}
	r.add(10)
	r.holds("gold/sums", 120)
	r.is("silver/rows", 40, 120)

	r.says("is upgraded", "upgrade", "rows", r.write("rows.yaml", copyFlow("rows", "n * 4", sinks)))
	must(web.Client(r.api).RebuildDatasets(r.Context(), api.RebuildDatasetsRequest{Datasets: []string{"bronze.rows"}}))
	r.eventually("the leader's rebuild", func() bool { return len(must(r.Cluster.Projects().Get(r.Context(), "shop")).Rebuilds) == 0 })
	r.is("gold/sums", 5, 160)
}

// A rebuild continues through a restart of the cluster and an upgrade, and also starts from a stopped job.
func TestRebuildOfATableOutlivesItsJob(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	r := newRebuildRig(t)
	const sink = "sink: {delta: {table: newest, key: k, newest_by: id}}"
	r.run("newest.yaml", copyFlow("newest", "n", sink), "newest", 5)
	r.says("is upgraded", "upgrade", "newest", r.write("newest.yaml", copyFlow("newest", "cast(n * 1000 / (id - 10) as long)", sink)))
	r.own("newest")
	request := api.RebuildRequest{ID: "one", Tables: []string{"newest"}}
	started := must(r.Cluster.Rebuilds.Rebuild(r.Context(), "newest", request)) // it fails at the id 10
	r.eventually("a failure", func() bool { return must(r.Jobs.Job("newest")).Restarts > 0 })
	r.start()
	if again := must(r.Cluster.Rebuilds.Rebuild(r.Context(), "newest", request)); again.Job != started.Job {
		t.Fatalf("the same request started %s after %s", again.Job, started.Job)
	}
	r.is("newest", 5, 5)
	r.says("is upgraded", "upgrade", "newest", r.write("newest.yaml", copyFlow("newest", "n * 7", sink)))
	r.holds("newest", 35) // an upsert of the same versions would change nothing
	r.says("", "stop", "newest")
	r.add(2)
	r.says("rebuilt newest", "rebuild", "newest", "--yes")
	r.is("newest", 5, 35)
}

func TestRebuildOfAGoJobAndOfAnInsert(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	r := newRebuildRig(t)
	r.submit("shop", fsm.Restart{})
	r.holds("by_go", 20)
	r.run("both.sql", `CREATE TABLE sums (k BIGINT, n BIGINT, PRIMARY KEY (k) NOT ENFORCED) WITH ('connector' = 'delta', 'table' = 'sums');
		INSERT INTO sums SELECT id % 2, sum(n) FROM by_go GROUP BY id % 2;
		CREATE MATERIALIZED VIEW total AS SELECT sum(n) AS n FROM by_go;`, "sums", 20)
	r.own("shop", "both")
	r.says("rebuilt by_go, ", "rebuild", "by_go", "--yes")
	r.is("by_go", 20, 20)
	r.is("sums", 2, 20)
	r.is("total", 1, 20)
	r.add(3)
	r.holds("sums", 23)
	r.holds("total", 23)
}

func TestRebuildRefusals(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	r := newRebuildRig(t)
	r.refuses("the cluster has no project", "rebuild", "a")
	r.run("a.yaml", copyFlow("a", "n", "sink: {delta: a}"), "a", 20)
	r.run("b.yaml", copyFlow("b", "n", "sinks: {table: {delta: b}, topic: {kafka: letters}}"), "b", 20)
	r.run("c.sql", "CREATE TABLE src (n BIGINT) WITH ('connector' = 'kafka', 'topic' = 'in'); CREATE MATERIALIZED VIEW c AS SELECT n FROM src;", "c", 20)
	r.own("a", "b", "c")
	r.refuses(`sink "topic" is not a Delta table`, "rebuild", "b", "--yes")

	cl := must(kgo.NewClient(kgo.SeedBrokers(r.broker.Addr)))
	defer cl.Close()
	var offsets kadm.Offsets
	offsets.AddOffset("in", 0, 3, -1)
	r.must(must(kadm.NewClient(cl).DeleteRecords(r.Context(), offsets)).Error())
	r.refuses("no longer reaches back", "rebuild", "a", "--yes")
	r.refuses("no longer reaches back", "rebuild", "c", "--yes")
	r.says("", "cancel", "a") // which deletes its positions
	r.refuses("no longer reaches back", "rebuild", "a", "--yes")
	r.is("a", 20, 20)
}

func TestRebuildOfAJobThatHasFinished(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	r := newRebuildRig(t)
	rows := r.write("rows.jsonl", strings.Repeat(`{"n": 1}`+"\n", 3))
	r.run("once.yaml", fmt.Sprintf("flow: once\nsource: {files: {path: %q, format: json, fields: {n: long}}}\nsteps: [{select: [n]}]\nsink: {delta: once}", rows), "once", 3)
	r.run("views.sql", fmt.Sprintf("CREATE TABLE src (n BIGINT) WITH ('connector' = 'files', 'path' = '%s', 'format' = 'json'); CREATE MATERIALIZED VIEW v AS SELECT n FROM src;", rows), "v", 3)
	r.eventually("the end of both jobs", func() bool { return r.Jobs.Live("once") == nil && r.Jobs.Live("views") == nil })
	r.own("once", "views")
	r.write("rows.jsonl", `{"n": 7}`+"\n")
	r.says("rebuilt", "rebuild", "once", "v", "--yes")
	r.is("once", 1, 7)
	r.is("v", 1, 7)
	r.must(os.Remove(rows))
	r.refuses("cannot be replayed", "rebuild", "once", "--yes")
}

func TestRebuildRunsTasksAgain(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	r := newRebuildRig(t)
	log := r.path("ran")
	task := fmt.Sprintf(`shell: "echo $WEIR_TASK $WEIR_RUN_DAY >>%s"`, log)
	r.says("", "dag", "submit", r.write("d.yaml", fmt.Sprintf("dag: d\ntasks: {days: {%s}, whole: {%[1]s}, first: {%[1]s}, adds: {%[1]s, after: first}}", task)))
	for _, day := range []string{"2026-01-02", "2026-01-01"} {
		r.says("", "dag", "run", "d", "--day", day)
		r.eventually("the run", func() bool {
			out, err := r.try("dag", "runs", "d")
			return err == nil && !strings.Contains(out, "running")
		})
	}
	dag := api.Resource{Kind: api.DAGResource, Name: "d"}
	for name, mode := range map[string]api.WriteMode{"days": api.WritePartitions, "whole": api.WriteReplace, "first": api.WriteReplace, "adds": api.WriteAppend} {
		dag.Outputs = append(dag.Outputs, api.Output{Dataset: lineage.Table(name), Mode: mode, Task: name})
	}
	r.record.Resources = []api.Resource{dag}
	r.own()
	r.must(os.Remove(log))
	r.refuses("the task adds of the DAG d appends", "rebuild", "first", "--yes")
	r.says("rebuilt days", "rebuild", "days", "--yes")
	r.says("rebuilt whole", "rebuild", "whole", "--yes")
	if got, want := string(must(os.ReadFile(log))), "days 2026-01-01\ndays 2026-01-02\nwhole 2026-01-02\n"; got != want {
		t.Errorf("these tasks ran: %q, want %q", got, want)
	}
}

// A later start changes no row by itself, but the next rebuild loses those before it.
func TestLosingHistoryNeedsConsent(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	r := newRebuildRig(t)
	source := func(options string) string {
		return "CREATE TABLE src (n BIGINT) WITH ('connector' = 'kafka', 'topic' = 'in'" + options + ");"
	}
	from := func(offset int) string {
		const start = ", 'scan.startup.mode' = 'specific-offsets', 'scan.startup.specific-offsets' = 'partition:0,offset:%d'"
		return source(fmt.Sprintf(start, offset))
	}
	const view = "CREATE MATERIALIZED VIEW v AS SELECT n FROM src;"
	const insert = "CREATE TABLE dst (n BIGINT) WITH ('connector' = 'delta', 'table' = 't');" +
		"INSERT INTO dst SELECT n FROM src;"
	for name, output := range map[string]string{"v": view, "t": insert} {
		r.run(name+".sql", from(2)+output, name, 18)
		r.own(name)
		r.says("rebuilt", "rebuild", name, "--yes")
		r.says("is upgraded", "upgrade", name, r.write(name+".sql", from(6)+output))
		r.refuses("the offsets 2 to 5 of in/0", "rebuild", name, "--yes")
		r.refuses("--lose-history "+name, "rebuild", name, "--yes", "--lose-history", "other")
		r.is(name, 18, 18)
		r.says("rebuilt", "rebuild", name, "--yes", "--lose-history", name)
		r.is(name, 14, 14)
		r.says("rebuilt", "rebuild", name, "--yes")
	}

	r.must(os.Mkdir(r.path("p"), 0o700))
	r.write("p/weir.yaml", fmt.Sprintf("project: p\nexternal: [\"topic:in\"]\nenvironments: {prod: {cluster: %q}}", r.url))
	r.write("p/w.sql", source("")+"CREATE MATERIALIZED VIEW w AS SELECT n FROM src;")
	apply := []string{"apply", r.path("p"), "--env", "prod", "--yes"}
	r.says("create", apply...)
	r.holds("w", 20)
	r.write("p/w.sql", from(15)+"CREATE MATERIALIZED VIEW w AS SELECT 2 * n AS n FROM src;")
	r.refuses("nothing was changed", apply...)
	r.says("w: continue", append(apply, "--accept", "w")...) // which loses no row
	r.is("w", 20, 20)
	r.write("p/w.sql", from(15)+"CREATE MATERIALIZED VIEW w AS SELECT 3 * n AS n FROM src;")
	r.says("w: lose history", append(apply, "--lose-history", "w")...)
	r.is("w", 5, 15)
}

func TestACompactedTopicIsNoHistory(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	r := newRebuildRig(t)
	cl := must(kgo.NewClient(kgo.SeedBrokers(r.broker.Addr)))
	defer cl.Close()
	must(kadm.NewClient(cl).CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": new("compact")}, "last"))
	r.must(cl.ProduceSync(t.Context(), &kgo.Record{Topic: "last", Key: []byte("a"), Value: []byte(`{"n": 1}`)}).FirstErr())
	r.run("v.sql", `CREATE TABLE src (n BIGINT) WITH ('connector' = 'kafka', 'topic' = 'last');
		CREATE MATERIALIZED VIEW v AS SELECT n FROM src;`, "v", 1)
	r.own("v")
	r.refuses("compaction has removed", "rebuild", "v", "--yes")
}

func TestPlanKeepsTheLastParameters(t *testing.T) {
	t.Parallel()
	r := newRebuildRig(t)
	file := r.write("v.sql", `SET 'parameter.topic' = 'letters';
		CREATE TABLE src (n BIGINT) WITH ('connector' = 'kafka', 'topic' = '${topic}');
		CREATE MATERIALIZED VIEW v AS SELECT sum(n) AS n FROM src;`)
	r.says("", "run", file, "--param", "topic=in")
	for _, command := range []string{"checkpoint", "stop"} {
		r.says("", command, "v")
		if out := must(r.try("plan", file, "--against", "v")); !strings.HasPrefix(out, "unchanged: ") {
			t.Errorf("after weir %s, the same file has this plan:\n%s", command, out)
		}
		r.says("v: rebuild", "plan", file, "--against", "v", "--forget", "topic")
	}
}

// The command waits until the view of a diamond is replaced, but not for a job that is stopped.
func TestRebuildInADiamond(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	r := newRebuildRig(t)
	const (
		sums = "CREATE MATERIALIZED VIEW sums AS SELECT k, sum(n) AS n FROM base GROUP BY k;"
		pair = "CREATE MATERIALIZED VIEW pair AS SELECT %d * n AS n FROM base UNION ALL SELECT n FROM sums;"
	)
	r.run("base.yaml", copyFlow("base", "n", "sink: {delta: {table: base, commit_interval: 50ms}}"), "base", 20)
	r.run("sums.sql", sums, "sums", 20)
	r.run("pair.sql", fmt.Sprintf(pair, 1), "pair", 40)
	r.says("", "upgrade", "pair", r.write("pair.sql", fmt.Sprintf(pair, 2)))
	r.is("pair", 25, 60)

	r.says("", "stop", "sums")
	r.add(10)
	r.holds("base", 30)
	r.refuses(`job "sums" is not running`, "upgrade", "pair", r.write("pair.sql", fmt.Sprintf(pair, 3)))
	r.is("pair", 25, 60)
	r.run("sums.sql", sums, "pair", 120)
}
