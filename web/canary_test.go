package web

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/broker"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
)

// Every operation is in one of these lists, which differ in their positive control.
var (
	// A grantee gets a canary from these.
	showCanaries = strings.Fields(`
		Deployment Jobs JobsOverview Job JobExceptions History Lineage ProjectStatus DAGs DAG Runs Run TaskLog
		Instances TableRows Lookup Messages DeadLetters RunSQL FollowSQL PreviewFlow SampleEdge HotKeys
		GetState JobLog JobSteps Changes ReplayDeadLetters DAGCode`)
	// These refuse all but a grantee, and name the missing grant.
	needGrants = strings.Fields(`
		ListState ExportState DeadLetterGroups Table
		TableHistory Topic RunJob PreviewUpgrade UpgradeJob CheckSystems CopySavepoint DatasetCounts`)
	// These refuse all but an admin.
	needAdmin = strings.Fields(`Erase Erasures ResumeErasure AuditLog`)
	// These have no control. Their responses are searched all the same.
	onlySearched = strings.Fields(`
		Me Tokens CreateToken RotateToken RevokeToken ReleaseName FlowComponents CompileJob JobSource
		TaskManagers TaskManager DrainTaskManager UndrainTaskManager Balance JobManagers RemoveJobManager Keys
		Connections Sinks Recover DAGBundle UploadDAGBundle DAGSources RetireDAG SubmitDAG PauseDAG
		RemoveDAG StartRun ClearRun MarkTasks CancelRun Backfill StopBackfill Assets AssetEvents
		CreateAssetEvent Pools SetPool MarkDeadLettersDone Why Profile Overview Config JobStatus
		JobPlan JobConfig Checkpoints UploadPack RestoreJob RebuildTables CancelJob Flow SkipRecord
		ReplayLetters Projects Project ProjectHistory PutProject PutProjectFiles ProjectFiles
		Deployments ReportDeployment StartApply ApplyProgress CancelApply
		RebuildDatasets ApplyDatasets TakeCheckpoint TakeSavepoint StopJob RescaleJob PollCheckpoint
		PollSavepoint PollRescale CheckSavepointTarget DisposeSavepoint Liveness Readiness Metrics LogIn
		LogOut BeginSignOn FinishSignOn Trends FlameGraph Databases Tables Topics WriteMessage Workspace
		ReadWorkspaceFile SaveWorkspaceFile RenewLease ChangeLease AcceptFinding Scripts`)
)

func TestEveryOperationIsSearchedForCanaries(t *testing.T) {
	listed := slices.Concat(showCanaries, needGrants, needAdmin, onlySearched)
	for _, op := range new(server).operations() {
		if i := slices.Index(listed, op.name); i >= 0 {
			listed = slices.Delete(listed, i, i+1)
		} else if op.name != "" || op.role != token.Anyone { // the console's files have no name
			t.Errorf("%s: add it to a list in canary_test.go, and give it a request that reaches closed data", op.route)
		}
	}
	if len(listed) > 0 {
		t.Errorf("%v are listed twice, or are no operations", listed)
	}
}

const (
	canaryMessage = `{"text":"CANARY-topic"}`
	closedTopic   = "source: {kafka: {topic: pay, fields: {text: string}}}\n"
	closedTable   = "source: {delta: {table: hr.pay, fields: {text: string}}}\n"
	copyText      = "steps: [{select: [text]}]\nsink: {delta: open.copy}\n"
	castText      = "steps: [{select: {n: \"cast(text as double)\"}}]\n"
	liveText      = castText + "sink: {delta: open.live}\nerrors: {delta: hr.errors}\n"
)

var canary = regexp.MustCompile("CANARY|" + regexp.QuoteMeta(base64.StdEncoding.EncodeToString([]byte(canaryMessage))))

var succeeded = regexp.MustCompile(`: 20\d map\[`)

// A canaryCluster has a canary in a closed table, column, row and topic. The job "broken" has failed on one, the job
// "live" has one as a dead letter, the job "keyed" has one as a hot key and in its state, and the DAG "d" has printed
// one. hr.pay has an index. Only the token "grantee" may read them.
type canaryCluster struct {
	*console
	producer           *kgo.Client
	grantee, savepoint string
	edge               dataflow.Edge    // into the keyed operator of "keyed"
	bodies             map[string][]any // by operation
}

func newCanaryCluster(t *testing.T) *canaryCluster {
	ctx := t.Context()
	b, err := broker.Start(broker.Options{Topics: map[string]int32{"pay": 1, "many": 1}})
	noError(t, err)
	t.Cleanup(func() { b.Close() })
	producer, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.DefaultProduceTopic("pay"))
	noError(t, err)
	t.Cleanup(producer.Close)
	noError(t, producer.ProduceSync(ctx, kgo.StringRecord(canaryMessage)).FirstErr())
	c := &canaryCluster{producer: producer}
	c.console, _ = newAuthor(t, node.Options{Slots: 12, CheckpointInterval: 100 * time.Millisecond,
		Settings: map[string]string{"connections.kafka.default.bootstrap.servers": b.Addr()}}, nil)
	c.grantee = c.token("grantee", token.Submitter)
	writeTable(t, filepath.Join(c.lake, "hr", "pay"), "CANARY-table")
	writeTable(t, filepath.Join(c.lake, "hr", "cards"), "CANARY-column")
	writeTable(t, filepath.Join(c.lake, "hr", "staff"), "CANARY-row", "shown")
	for _, statement := range []string{
		"CREATE VIEW hr.few AS SELECT text FROM hr.staff WHERE text = 'shown' OR current_user = 'grantee'",
		"GRANT SELECT, MODIFY ON DATABASE hr TO grantee", "GRANT SELECT ON TOPIC 'pay' TO grantee",
		"GRANT SELECT ON TOPIC 'many' TO grantee", "GRANT SELECT (id) ON hr.cards TO PUBLIC",
		"GRANT SELECT ON VIEW hr.few TO PUBLIC", "GRANT SELECT ON TABLE hr.staff TO VIEW hr.few",
	} {
		noError(t, errorOf(c.admin.RunSQL(ctx, api.SQLRequest{Statement: statement})))
	}

	record := shopRecord(nil)
	record.Resources = []api.Resource{c.runFlow("broken", closedTable+castText+"sink: {delta: open.broken}\n")}
	record.State = api.Applying
	noError(t, errorOf(c.admin.PutProject(ctx, record)))
	noError(t, c.admin.ReportDeployment(ctx, "shop", 1, api.DeploymentReport{Steps: []api.DeploymentStep{
		{Kind: api.JobResource, Name: "broken", State: api.StepFailed, Error: "CANARY-step"},
	}}))
	record.State, record.Revision = api.Applied, 1
	noError(t, errorOf(c.admin.PutProject(ctx, record)))
	startFile(t, c.Cluster, "live.yaml", "flow: live\n"+closedTopic+liveText)
	poll(t, func(ctx context.Context) (api.DeadLetters, error) {
		return c.admin.DeadLetters(ctx, "live", api.DeadLettersRequest{})
	}, func(page api.DeadLetters) bool { return page.Total > 0 })
	saved, err := c.admin.TakeSavepoint(ctx, "live", api.SavepointRequest{})
	noError(t, err)
	c.savepoint = fmt.Sprint(saved.Epoch)

	shell := func(script string) *schedule.Process {
		return &schedule.Process{Command: []string{"/bin/sh", "-c", strings.ReplaceAll(script, "@", `CAN""ARY`)}}
	}
	noError(t, c.Scheduler.SubmitDAG(ctx, schedule.DAG{Name: "d", Parameters: map[string]string{"p": "CANARY"}, Tasks: []schedule.Task{
		{Name: "result", Process: shell(`echo "{\"result\": \"@\"}" >$WEIR_ANSWER`)},
		{Name: "fails", Process: shell(`echo @; exit 3`)},
	}}, ""))
	noError(t, errorOf(c.Schedules().Do(book.Command{Begin: &book.Begin{DAG: "d", ID: "r", Kind: book.Manual}})))
	testenv.Eventually(t, "the end of the run", func() (over bool) {
		c.Book().Look(func(s *book.State) { over = len(s.Live()) == 0 })
		return over
	})
	c.startKeyed()
	c.bodies = c.canaryBodies(t)
	index := api.Index{Table: "hr.pay", Name: "i", Columns: []string{"id"}, MaxLag: time.Hour}
	declare := api.DatasetsRequest{Indexes: &api.IndexChanges{Put: []api.Index{index}}}
	noError(t, errorOf(c.admin.ApplyDatasets(ctx, declare)))
	c.bodies["ApplyDatasets"] = []any{declare, api.DatasetsRequest{Indexes: new(api.IndexChanges)}}
	lookup := operationNamed("Lookup")
	testenv.Eventually(t, "the index", func() bool {
		return strings.Contains(c.responses(lookup, c.grantee)[0], `"index":"i"`)
	})
	return c
}

func operationNamed(name string) operation {
	all := new(server).operations()
	return all[slices.IndexFunc(all, func(op operation) bool { return op.name == name })]
}

// feed sends canaries to the job "keyed".
func (c *canaryCluster) feed(n int) {
	for range n {
		c.producer.Produce(c.t.Context(), &kgo.Record{Topic: "many", Value: []byte(canaryMessage)}, nil)
	}
	noError(c.t, c.producer.Flush(c.t.Context()))
}

func (c *canaryCluster) startKeyed() {
	t := c.t
	c.feed(20_000) // a key is not hot before
	job := packFlow(t, "flow: keyed\n"+strings.Replace(closedTopic, "pay", "many", 1)+
		"steps: [{name: once, dedupe: {by: text, within: 1h}}, {select: [text]}]\nsink: {delta: hr.keyed}\n")
	job.Parallelism, job.Options.Lease = 2, time.Hour
	noError(t, errorOf(c.admin.RunJob(t.Context(), job)))
	started, err := c.Jobs.Job("keyed")
	noError(t, err)
	edges := started.Plan.Graph.Edges
	c.edge = edges[slices.IndexFunc(edges, func(e dataflow.Edge) bool { return e.To == "once" })]
	poll(t, func(ctx context.Context) (api.HotKeys, error) {
		return c.admin.HotKeys(ctx, "keyed", string(c.edge.To))
	}, func(hot api.HotKeys) bool { return len(hot.Keys) > 0 })
	noError(t, errorOf(c.admin.TakeSavepoint(t.Context(), "keyed", api.SavepointRequest{})))
}

func (c *canaryCluster) canaryBodies(t *testing.T) map[string][]any {
	all := map[string][]any{
		"Instances":         {api.InstanceQuery{AllTasks: true, Results: true}},
		"Lookup":            {object{"columns": []string{"id"}, "keys": [][]int64{{1 << 60}}}},
		"FollowSQL":         {api.FollowRequest{Statements: sqlTopic("pay") + "SELECT text FROM pay"}},
		"RunSQL":            {api.SQLRequest{Statement: "SELECT * FROM hr.few"}},
		"GetState":          {api.StateRequest{Operator: c.edge.To, Key: new("CANARY-topic")}},
		"ExportState":       {api.StateRequest{Operator: c.edge.To, To: "open.state"}},
		"Erase":             {api.ErasureRequest{Values: map[string][]string{"person": {"7"}}, DryRun: true}},
		"ReplayDeadLetters": {api.ReplayDeadLettersRequest{All: true}},
		"ChangeLease":       {api.LeaseChange{Action: "pause"}, api.LeaseChange{Action: "resume"}},
		"CopySavepoint":     {api.CopyRequest{To: filepath.Join(t.TempDir(), "copy")}},
	}
	add := func(name string, body any) { all[name] = append(all[name], body) }
	sources := []string{closedTopic}
	for _, table := range []string{"hr.pay", "hr.cards", "hr.staff"} {
		add("RunSQL", api.SQLRequest{Statement: "SELECT text FROM " + table})
		add("FollowSQL", api.FollowRequest{Statements: "SELECT text FROM " + table})
		sources = append(sources, strings.Replace(closedTable, "hr.pay", table, 1))
	}
	for i, source := range sources {
		name := fmt.Sprint("copy", i) // a new job takes over no state, so only its input can refuse it
		rest := strings.Replace(copyText, "copy", name, 1)
		text := api.JobSource{File: "f.yaml", Text: "flow: " + name + "\n" + source + rest}
		add("PreviewFlow", text)
		add("CompileJob", text)
		job := packFlow(t, text.Text)
		add("RunJob", job)
		add("CheckSystems", job)
	}
	next := packFlow(t, "flow: live\n"+closedTopic+liveText)
	add("PreviewUpgrade", next)
	add("UpgradeJob", next)
	return all
}

func packFlow(t *testing.T, text string) api.JobRequest {
	t.Helper()
	return packFile(t, "flow.yaml", text)
}

func packFile(t *testing.T, file, text string) api.JobRequest {
	t.Helper()
	job := api.JobRequest{Pack: filepath.Join(t.TempDir(), "flow.wj")}
	d, err := jobfile.Compile(t.Context(), builtin.Connectors(), file, []byte(text), jobfile.Options{})
	noError(t, err)
	noError(t, jobfile.Pack(d, job.Pack, ""))
	return job
}

// paths returns those at which an operation is asked.
func (c *canaryCluster) paths(op operation) (all []string) {
	_, pattern := op.methodAndPath()
	jobs := []string{"broken", "live", "keyed"}
	switch { // a control needs the job that has a canary there
	case op.name == "SampleEdge", op.name == "HotKeys", strings.HasSuffix(op.name, "State"):
		jobs = []string{"keyed"}
	case strings.HasSuffix(op.name, "DeadLetters"), slices.Contains(needGrants, op.name):
		jobs = []string{"live"}
	case slices.Contains(showCanaries, op.name):
		jobs = []string{"broken"}
	}
	if op.name == "DatasetCounts" {
		pattern += "?dataset=hr.pay"
	}
	if op.name == "Changes" {
		pattern += "?lineage=true&job={id}"
	}
	for i, table := range []string{"pay", "cards", "staff"} {
		job := jobs[i%len(jobs)]
		all = append(all, strings.NewReplacer("{$}", "", "{id}", job, "{pipeline}", job, "{epoch}", c.savepoint,
			"{operator}", string(c.edge.To), "{from}", url.PathEscape(string(c.edge.From)), "{to}", string(c.edge.To),
			"{erasure}", "1", "{revision}", "1",
			"{dag}", "d", "{run}", "r", "{task}", "fails", "{project}", "shop",
			"{database}", "hr", "{table}", table, "{connection}", "default", "{topic}", "pay").Replace(pattern))
	}
	return slices.Compact(all)
}

// untilCanary ends a stream at its first canary.
type untilCanary struct {
	*httptest.ResponseRecorder
	end func()
}

func (w untilCanary) Write(b []byte) (int, error) {
	if canary.Match(b) {
		w.end()
	}
	return w.ResponseRecorder.Write(b)
}

// responses sends all requests of an operation, and returns the responses with their headers.
func (c *canaryCluster) responses(op operation, secret string) (all []string) {
	method, _ := op.methodAndPath()
	bodies := c.bodies[op.name]
	if bodies == nil {
		bodies = []any{object{}}
	}
	for _, path := range c.paths(op) {
		for _, body := range bodies {
			text, err := json.Marshal(body)
			noError(c.t, err)
			ctx, cancel := context.WithTimeout(c.t.Context(), testenv.Patience)
			r := httptest.NewRequestWithContext(ctx, method, path, bytes.NewReader(text))
			r.Header.Set("Authorization", "Bearer "+secret)
			w := untilCanary{httptest.NewRecorder(), cancel}
			var feeding sync.WaitGroup
			feeding.Go(func() {
				for op.name == "SampleEdge" && ctx.Err() == nil { // only passing rows are sampled
					c.feed(1)
				}
			})
			c.handler.ServeHTTP(w, r)
			cancel()
			feeding.Wait()
			if w.Code == http.StatusUnauthorized && op.role != token.Anyone {
				c.t.Fatalf("%s: the token no longer works: %s", op.route, w.Body)
			}
			text = canary.ReplaceAll(text, nil) // only the response counts
			all = append(all, fmt.Sprintf("%s %s %s: %d %v %s", method, path, text, w.Code, w.Header(), w.Body))
		}
	}
	return all
}

func TestNoRoleReadsACanary(t *testing.T) {
	testenv.Part(t, "faults")
	t.Setenv("PATH", filepath.Dir(testenv.Weir(t)))
	c := newCanaryCluster(t)
	few, err := c.operator.RunSQL(t.Context(), api.SQLRequest{Statement: "SELECT f.text, id FROM hr.few f, hr.cards"})
	wantJSON(t, few.Rows.Rows, err, `[["shown",1152921504606846976]]`)
	_, err = c.admin.WithToken(c.grantee).WriteMessage(t.Context(), "default", "pay", api.NewMessage{Value: []byte("{}")})
	wantCode(t, "a write with only the grant to read", err, api.Forbidden)

	roles, secrets := []token.Role{token.Viewer, token.Operator, token.Submitter}, map[token.Role]string{}
	for _, role := range roles {
		secrets[role] = c.token("other-"+string(role), role)
	}
	stage := func(op operation) int { // what may remove a canary comes after what reads it
		switch {
		case strings.HasPrefix(op.route, "GET "), slices.Contains(showCanaries, op.name):
			return 0
		case slices.Contains(needGrants, op.name) && op.name != "UpgradeJob":
			return 1
		case !strings.HasPrefix(op.route, "DELETE "):
			return 2
		}
		return 3
	}
	operations := new(server).operations()
	t.Logf("%d operations, of which %d show the grantee a canary", len(operations), len(showCanaries))
	slices.SortStableFunc(operations, func(a, b operation) int { return stage(a) - stage(b) })
	for _, op := range operations {
		shows, refuses := slices.Contains(showCanaries, op.name), slices.Contains(needGrants, op.name)
		for _, role := range roles {
			for _, got := range c.responses(op, secrets[role]) {
				if canary.MatchString(got) {
					t.Errorf("the role %s reads a canary: %s", role, got)
				}
				if slices.Contains(needAdmin, op.name) && !strings.Contains(got, ": 403 ") {
					t.Errorf("the role %s is not refused: %s", role, got)
				}
				if refuses && role == token.Submitter && !strings.Contains(got, "GRANT SELECT") {
					t.Errorf("the response names no missing grant: %s", got)
				}
			}
		}
		if !shows && !refuses {
			continue
		}
		for _, got := range c.responses(op, c.grantee) {
			if shows && !canary.MatchString(got) || !succeeded.MatchString(got) {
				t.Errorf("the control fails, because the grantee gets %s", got)
			}
		}
	}
	exported, err := c.admin.TableRows(t.Context(), "open", "state", api.TableRowsRequest{})
	noError(t, err)
	if text, _ := json.Marshal(exported); !canary.Match(text) {
		t.Errorf("the control fails, because the grantee has exported the state %s", text)
	}
}
