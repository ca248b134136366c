package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/weir/table"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/taskmanager/pack"
	"github.com/weirstream/weir/test/rig"
)

// A graphRig applies a project in the folder p, whose jobs read the topic "in".
type graphRig struct{ *cliRig }

const graphSource = "CREATE TABLE src (id BIGINT, v BIGINT, w STRING) WITH ('connector' = 'kafka', 'topic' = 'in');\n"

func newGraphRig(t *testing.T) graphRig {
	t.Parallel()
	r := graphRig{newKafkaRig(t)}
	r.options.CheckpointInterval, r.options.KeepJobs = 200*time.Millisecond, 2
	r.start()
	r.must(os.Mkdir(r.path("p"), 0o700))
	r.declare("")
	r.add(2)
	return r
}

func (r graphRig) declare(more string) {
	const text = "project: p\nexternal: ['topic:in', 'topic:letters']\nenvironments: {prod: {cluster: %q}}\n%s"
	r.write("p/weir.yaml", fmt.Sprintf(text, r.url, more))
}

// add produces the records {1, 10, "w1"}, {2, 20, "w2"} and so on.
func (r graphRig) add(n int) {
	for range n {
		r.produced++
		r.produce(fmt.Sprintf(`{"id": %d, "v": %[1]d0, "w": "w%[1]d"}`, r.produced))
	}
}

// expire deletes the first record of the topic, as its retention does.
func (r graphRig) expire() {
	cl := must(kgo.NewClient(kgo.SeedBrokers(r.broker.Addr)))
	defer cl.Close()
	var offsets kadm.Offsets
	offsets.AddOffset("in", 0, 1, -1)
	r.must(must(kadm.NewClient(cl).DeleteRecords(r.Context(), offsets)).Error())
}

// define writes a job with one view of the same name.
func (r graphRig) define(name, query string) {
	text := "CREATE MATERIALIZED VIEW " + name + " AS " + query
	if strings.Contains(query, "src") {
		text = graphSource + text
	}
	r.write("p/"+name+".sql", text)
}

// flow writes the flow that fills the table raw.
func (r graphRig) flow(fields, columns string) {
	const text = "flow: load\nsource: {kafka: {topic: in, fields: {%s}}}\nsteps: [{select: %s}]\nsink: {delta: raw}\n"
	r.write("p/load.yaml", fmt.Sprintf(text, fields, columns))
}

func (r graphRig) apply(more ...string) []string {
	return append([]string{"apply", r.path("p"), "--env", "prod", "-o", "json"}, more...)
}

// accepting runs a weir apply that must succeed once its advice to --accept is followed.
func (r *cliRig) accepting(args ...string) string {
	r.Helper()
	out, err := rig.Accepting(r.try, args...)
	if err != nil {
		r.Fatalf("weir %q: %v\n%s", args, err, out)
	}
	return out
}

// steps runs weir apply, and returns the sorted names of its steps. A ! marks those that need consent.
func (r graphRig) steps(more ...string) string {
	r.Helper()
	var plan project.Plan
	r.must(json.Unmarshal([]byte(r.accepting(r.apply(more...)...)), &plan))
	var names []string
	for _, s := range plan.Steps {
		names = append(names, s.Name+strings.Repeat("!", min(len(s.Loses), 1)))
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

// applies checks the steps of an apply, that no job has failed, and that nothing is left to do.
func (r graphRig) applies(want string, more ...string) {
	r.Helper()
	before := time.Now()
	if got := r.steps(append(more, "--yes")...); got != want {
		r.Errorf("the steps are %q, want %q", got, want)
	}
	for _, j := range r.Jobs.Jobs() {
		if n := len(j.Failures); n > 0 && j.Failures[n-1].Last.After(before) || j.Phase == fsm.Suspended {
			r.Errorf("%s is %s, and has had the failures %v", j.Pipeline, j.Phase, j.Failures)
		}
	}
	if got := r.steps(append(more, "--dry-run")...); got != "" {
		r.Errorf("after %q, the plan has %q", want, got)
	}
}

// rejects checks that an apply fails in spite of --yes.
func (r graphRig) rejects(want string, more ...string) {
	r.Helper()
	if out, err := r.try(r.apply(append(more, "--yes")...)...); err == nil || !strings.Contains(out+err.Error(), want) {
		r.Errorf("got %v, want a refusal with %q:\n%s", err, want, out)
	}
}

// versions returns the sorted rows of each version of a table, such as "id:1 v:10, id:2 v:20".
func (r graphRig) versions(name string) (all []string) {
	t, err := table.Open(r.Context(), r.path("data/lake/"+name))
	if err != nil {
		return []string{err.Error()}
	}
	for version := range t.Latest().Version() + 1 {
		var rows []string
		for row, err := range must(t.At(r.Context(), version)).Rows(r.Context(), deltalake.ScanOptions{}) {
			r.must(err)
			rows = append(rows, strings.NewReplacer("map[", "", "]", "", "<nil>", "-").Replace(fmt.Sprint(row)))
		}
		slices.Sort(rows)
		all = append(all, strings.Join(rows, ", "))
	}
	return slices.Compact(all)
}

// has waits for the rows of a table, and checks that it was never emptied.
func (r graphRig) has(name, want string) {
	r.Helper()
	testenv.Within(r.T, testenv.Patience, "the rows of "+name, func() error {
		if all := r.versions(name); all[len(all)-1] != want || slices.Contains(all[1:], "") {
			return fmt.Errorf("its versions are %q, want %q last; %w", all, want, jobList{r.cliRig})
		}
		return nil
	})
}

// interrupted runs an apply that is interrupted just before it sends one of some requests.
func (r graphRig) interrupted(paths ...string) {
	r.Helper()
	r.intercept(func(w http.ResponseWriter, req *http.Request) bool {
		if slices.Contains(paths, req.URL.Path) {
			http.Error(w, `{"code": "internal", "errors": ["interrupted"]}`, http.StatusInternalServerError)
		}
		return slices.Contains(paths, req.URL.Path)
	})
	r.rejects("interrupted")
	r.interceptor.Store(nil)
}

func TestGraphFromAnyState(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	for _, tt := range []struct {
		name, command string
		forgotten     bool
		want          string
	}{
		{"stopped", "stop", false, "load total"},
		{"cancelled", "cancel", false, "load total"},
		{"without checkpoints", "cancel --delete-checkpoints", false, "load! total"},
		{"drained", "stop --drain", false, "load! total"},
		{"stopped and forgotten", "stop", true, "load total"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newGraphRig(t)
			r.flow("id: long", "[id]")
			r.define("total", "SELECT sum(id) AS n FROM raw")
			r.applies("load total")
			r.has("total", "n:3")
			for _, job := range []string{"total", "load"} {
				r.ok(append(strings.Fields(tt.command), job)...)
			}
			for i := 0; tt.forgotten && r.Jobs.Last("load") != nil; i++ {
				name := fmt.Sprint("other", i)
				r.ok("run", r.write(name+".sql", graphSource+"CREATE MATERIALIZED VIEW "+name+" AS SELECT id FROM src"))
				r.ok("cancel", name)
			}
			r.add(1)
			r.define("total", "SELECT sum(2 * id) AS n FROM raw")
			r.applies(tt.want)
			r.has("raw", "id:1, id:2, id:3")
			r.has("total", "n:12")
		})
	}
}

func TestGraphCancelledAfterRetention(t *testing.T) {
	testenv.QuickPart(t, "projects")
	r := newGraphRig(t)
	r.define("a", "SELECT id FROM src")
	r.applies("a")
	r.has("a", "id:1, id:2")
	r.ok("cancel", "a", "--delete-checkpoints")
	r.expire()
	r.rejects("--lose-history a")
	r.applies("a", "--lose-history", "a")
	r.has("a", "id:2")
}

// Outside an apply, nothing suspends the reader, so it fails. That is the negative control of the other tests.
func TestGraphRepairsAFailedReader(t *testing.T) {
	testenv.QuickPart(t, "projects")
	r := newGraphRig(t)
	r.define("a", "SELECT v FROM src")
	r.define("b", "SELECT sum(v) AS n FROM a")
	r.applies("a b")
	r.has("b", "n:30")
	r.define("a", "SELECT v + id AS v FROM src")
	r.ok("upgrade", "a", r.write("a.sql", string(must(os.ReadFile(r.path("p/a.sql"))))))
	r.eventually("the reader has failed", func() bool { return r.Jobs.Last("b").Phase == fsm.Failed })
	r.applies("b")
	r.has("b", "n:33")
}

func TestGraphAfterAnInterruption(t *testing.T) {
	testenv.QuickPart(t, "projects")
	r := newGraphRig(t)
	r.define("a", "SELECT v FROM src")
	r.define("b", "SELECT sum(v) AS n FROM a")
	r.define("c", "SELECT max(v) AS n FROM a")
	r.applies("a b c")
	r.has("b", "n:30")
	r.define("a", "SELECT v + id AS v FROM src")
	r.interrupted("/jobs/b/upgrade", "/jobs/c/upgrade")
	r.start()
	r.declare("")
	r.eventually("the writer runs again", func() bool { return r.Jobs.Last("a").Phase == fsm.Running })
	for _, job := range []dataflow.Pipeline{"b", "c"} {
		if j := r.Jobs.Last(job); j.Phase != fsm.Suspended {
			t.Errorf("%s is %s under the next leader", job, j.Phase)
		}
	}
	r.has("b", "n:30")

	r.define("a", "SELECT id FROM src")
	r.define("b", "SELECT sum(id) AS n FROM a")
	r.must(os.Remove(r.path("p/c.sql")))
	r.applies("a b c c!") // the job c and its view
	r.has("b", "n:3")
}

// The response to each kind of request that changes something is lost once, after the cluster has carried it out.
// A preview and an upgrade are also refused once for a lost task manager, which must not ask for consent.
func TestGraphRepeatsLostRequests(t *testing.T) {
	testenv.QuickPart(t, "projects")
	r := newGraphRig(t)
	var seen sync.Map
	r.intercept(func(w http.ResponseWriter, req *http.Request) bool {
		path := req.URL.Path
		if _, again := seen.LoadOrStore(path, true); !again && (path == "/jobs/a/plan" || path == "/jobs/a/upgrade") {
			http.Error(w, `{"code": "refused", "errors": ["task manager tm-1 is lost"]}`, http.StatusUnprocessableEntity)
			return true
		}
		if _, lost := seen.Load("/jobs/a/upgrade"); lost && path == "/taskmanagers" {
			fmt.Fprint(w, `{"taskmanagers": [{"id": "its successor", "slotsNumber": 100}]}`)
			return true
		}
		changes := req.Method == "POST" && (path == "/jobs" || path == "/projects" || strings.HasSuffix(path, "/upgrade"))
		if _, again := seen.LoadOrStore(req.Method+path, true); again || !changes {
			return false
		}
		r.api.ServeHTTP(httptest.NewRecorder(), req)
		w.WriteHeader(http.StatusServiceUnavailable)
		return true
	})
	r.define("a", "SELECT v FROM src")
	r.define("b", "SELECT sum(v) AS n FROM a")
	r.applies("a b")
	r.has("b", "n:30")
	r.define("a", "SELECT v + id AS v FROM src")
	r.applies("a b")
	r.has("b", "n:33")
	for _, op := range r.Jobs.Last("b").Graph.Operators {
		if strings.Contains(string(op.Name), "@2") {
			t.Errorf("b was rebuilt twice: it has %s", op.Name)
		}
	}
}

// An apply is stuck at a flow that reads one file at each of its rare checkpoints, while the reader b is suspended. A
// cancel says so, and a new apply leads out with or without one.
func TestGraphCancelsAndSupersedes(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	for _, cancels := range []bool{true, false} {
		t.Run(fmt.Sprint("cancels=", cancels), func(t *testing.T) {
			r := newGraphRig(t)
			r.define("a", "SELECT v FROM src")
			r.define("b", "SELECT sum(v) AS n FROM a")
			r.flow("v: long", "[v]")
			r.applies("a b load")
			for range 8 {
				r.add(1)
				r.eventually("a commit", func() bool { return r.view("raw").rows == r.produced })
			}
			r.define("a", "SELECT v + id AS v FROM src")
			r.write("p/slow.yaml", "flow: slow\nsource: {delta: {table: raw, max_files: 1, fields: {v: long}}}\n"+
				"steps: [{select: [v]}]\nsink: {delta: slow}\n")
			r.define("b", "SELECT sum(v) AS n FROM (SELECT v FROM a UNION ALL SELECT v FROM slow)")
			r.declare("jobs: {slow: {checkpoint_interval: 1h}}")
			stuck := make(chan error, 1)
			go func() {
				_, err := rig.Accepting(r.try, r.apply("--yes")...)
				stuck <- err
			}()
			r.eventually("b waits for slow", func() bool {
				return r.Jobs.Last("slow") != nil && r.Jobs.Last("b").Phase == fsm.Suspended
			})
			if out := r.output(r.apply("--dry-run")...); !strings.Contains(out, "is still running the apply") {
				t.Errorf("the plan does not mention the running apply: %s", out)
			}
			if cancels {
				if out := r.output(r.apply("--cancel")...); !strings.Contains(out, "until the next apply: b") {
					t.Errorf("the cancel does not name the suspended job: %s", out)
				}
			}
			r.must(os.Remove(r.path("p/slow.yaml")))
			r.define("b", "SELECT max(v) AS n FROM a")
			r.declare("")
			r.steps("--yes")
			if err := <-stuck; err == nil || !strings.Contains(err.Error(), "has cancelled or superseded the apply") {
				t.Errorf("the first command ends with %v", err)
			}
			r.add(1)
			r.has("b", "n:121")
			r.applies("")
		})
	}
}

// The leader submits the packs as the command has signed them, also that of a DAG's task.
func TestGraphWithSigners(t *testing.T) {
	testenv.QuickPart(t, "projects")
	r := newGraphRig(t)
	r.options.Signers = []string{must(pack.NewKey(r.path("release.key")))}
	r.start()
	r.declare("")
	r.define("a", "SELECT v FROM src")
	r.flow("id: long", "[id]")
	r.write("p/night.yaml", "dag: night\ntasks: {load: {job: load.yaml}}\n")
	r.rejects("is not signed")
	if jobs := r.Jobs.Jobs(); len(jobs) > 0 {
		t.Errorf("unsigned code runs: %v", jobs)
	}
	r.applies("a night", "--sign", r.path("release.key"))
	r.has("a", "v:10, v:20")
}

func TestGraphReportsItsDeployments(t *testing.T) {
	testenv.QuickPart(t, "projects")
	r := newGraphRig(t)
	r.define("a", "SELECT v FROM src")
	r.applies("a")
	r.define("a", "SELECT v + id AS v FROM src")
	r.interrupted("/jobs/a/upgrade")
	r.applies("a")
	var states []string
	all := must(r.Projects().Deployments.List(r.Context(), "p"))
	for _, d := range all {
		states = append(states, fmt.Sprint(d.State, " ", d.Done))
	}
	if want := []string{"applied 1", "interrupted 0", "applied 1"}; !slices.Equal(states, want) {
		t.Fatalf("the deployments are %q, want %q", states, want)
	}
	step := must(r.Projects().Deployments.Get(r.Context(), "p", all[0].Last.Revision)).Report.Steps[0]
	if step.Elapsed == 0 || !strings.Contains(step.Datasets[0].After.SQL, "v + id") {
		t.Errorf("the last step is %+v", step)
	}
}

// The new flow takes a checkpoint for each file of its backlog.
func TestGraphNewReaderWaitsForItsInput(t *testing.T) {
	testenv.QuickPart(t, "projects")
	r := newGraphRig(t)
	r.flow("id: long", "[id]")
	r.applies("load")
	for range 4 {
		r.add(1)
		r.eventually("a commit", func() bool { return r.view("raw").rows == r.produced })
	}
	r.declare("jobs: {slow: {checkpoint_interval: 1s}}")
	r.write("p/slow.yaml", "flow: slow\nsource: {delta: {table: raw, max_files: 1, fields: {id: long}}}\n"+
		"steps: [{select: [id]}]\nsink: {delta: slow}\n")
	r.define("total", "SELECT count(*) AS n FROM slow")
	r.applies("slow total")
	r.has("total", "n:6")
	if got := r.versions("total"); len(got) != 2 || len(r.versions("slow")) < 4 {
		t.Errorf("the versions are %q, over %q", got, r.versions("slow"))
	}
}

func TestGraphReadersOfEmptyInputs(t *testing.T) {
	testenv.QuickPart(t, "projects")
	r := newGraphRig(t)
	const flow = "flow: %s\nsource: {%s, fields: {v: long}}}\nsteps: [{select: [v]}]\nsink: {delta: %[1]s}\n"
	r.write("p/a.yaml", fmt.Sprintf(flow, "a", "kafka: {topic: letters"))
	r.write("p/b.yaml", fmt.Sprintf(flow, "b", "files: {watch: 1s, path: "+t.TempDir()))
	r.define("c", "SELECT v FROM a UNION ALL SELECT v FROM b")
	r.define("d", "SELECT count(*) AS n FROM c")
	r.applies("a b c d")
}

func TestGraphSelect(t *testing.T) {
	testenv.QuickPart(t, "projects")
	r := newGraphRig(t)
	r.define("a", "SELECT v FROM src")
	r.define("b", "SELECT sum(v) AS n FROM a")
	r.define("z", "SELECT count(*) AS n FROM src")
	r.rejects("did you mean a.sql", "--select", "a.sq")
	r.rejects("use --select b,a", "--select", "b")
	r.applies("a b", "--select", "+b")
	if record := must(r.Projects().Get(r.Context(), "p")); len(record.Resources) != 2 || len(record.Writers) != 2 {
		t.Errorf("the record has more than the selection: %+v", record)
	}
	r.define("a", "SELECT v + id AS v FROM src")
	r.define("b", "SELECT max(v) AS n FROM a")
	r.rejects("use --select a.sql,b", "--select", "a.sql")
	r.applies("b", "--select", "b.sql")
	r.has("b", "n:20")
	r.applies("a b", "--select", "a+")
	r.has("b", "n:22")
	r.applies("z")
}

// An unchanged project costs the same requests whatever its size, and one for each SQL job that was upgraded.
func TestGraphUnchangedPlanRequests(t *testing.T) {
	testenv.QuickPart(t, "projects")
	r := newGraphRig(t)
	r.flow("id: long", "[id]")
	var requests atomic.Int64
	r.intercept(func(http.ResponseWriter, *http.Request) bool { requests.Add(1); return false })
	count := func() int64 {
		r.steps()
		requests.Store(0)
		if got := r.steps("--dry-run"); got != "" {
			t.Errorf("the plan has %q", got)
		}
		return requests.Load()
	}
	r.define("v0", "SELECT id FROM raw")
	small := count()
	for i := range 6 {
		r.define(fmt.Sprint("v", i), "SELECT id FROM raw")
	}
	large := count()
	r.define("v0", "SELECT 2 * id AS id FROM raw")
	if upgraded := count(); small > 12 || large != small || upgraded != small+1 {
		t.Errorf("2 jobs take %d requests, 7 take %d, and %d after an upgrade", small, large, upgraded)
	}
}

func TestGraphFolderRefusesARenamedFlow(t *testing.T) {
	testenv.QuickPart(t, "projects")
	r := newGraphRig(t)
	r.must(os.Remove(r.path("p/weir.yaml")))
	for _, name := range []string{"first", "second"} {
		r.write("p/f.yaml", "flow: "+name+"\nsource: {kafka: {topic: in, fields: {id: long}}}\n"+
			"steps: [{select: [id]}]\nsink: {delta: raw}\n")
		said, _, err := r.weir("apply", r.path("p"))
		if renamed := name == "second"; (err != nil) != renamed || strings.Contains(said, "keep the name first") != renamed {
			t.Errorf("%s: got %v, and %q", name, err, said)
		}
	}
}
