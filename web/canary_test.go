package web

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/broker"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/connectors/builtin"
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
		Jobs JobsOverview Job JobExceptions History Lineage ProjectStatus DAGs DAG Runs Run TaskLog
		Instances TableRows Lookup Messages DeadLetters RunSQL FollowSQL PreviewFlow`)
	// These refuse all but a grantee, and name the missing grant.
	needGrants = strings.Fields(`
		SampleEdge HotKeys ListState GetState ExportState DeadLetterGroups ReplayDeadLetters Table
		TableHistory Topic RunJob PreviewUpgrade UpgradeJob CheckSystems CopySavepoint`)
	// These have no control. Their responses are searched all the same.
	onlySearched = strings.Fields(`
		Me Tokens CreateToken RotateToken RevokeToken AuditLog FlowComponents CompileJob JobSource Changes
		TaskManagers TaskManager DrainTaskManager UndrainTaskManager JobManagers RemoveJobManager Keys
		Connections Sinks Recover DAGBundle UploadDAGBundle DAGSources RetireDAG SubmitDAG PauseDAG
		RemoveDAG StartRun ClearRun MarkTasks CancelRun Backfill StopBackfill Assets AssetEvents
		CreateAssetEvent Pools SetPool MarkDeadLettersDone Why JobLog Profile Overview Config JobStatus
		JobPlan JobConfig Checkpoints UploadPack RestoreJob RebuildTables CancelJob Flow SkipRecord
		ReplayLetters Projects Project ProjectHistory PutProject PutProjectFiles ProjectFiles
		RebuildDatasets ApplyDatasets TakeCheckpoint TakeSavepoint StopJob RescaleJob PollCheckpoint
		PollSavepoint PollRescale CheckSavepointTarget DisposeSavepoint Liveness Readiness Metrics LogIn
		LogOut BeginSignOn FinishSignOn JobSteps Trends FlameGraph Databases Tables Topics Workspace
		ReadWorkspaceFile SaveWorkspaceFile Erase Erasures ResumeErasure`)
)

func TestEveryOperationIsSearchedForCanaries(t *testing.T) {
	listed := slices.Concat(showCanaries, needGrants, onlySearched)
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
)

var canary = regexp.MustCompile("CANARY|" + regexp.QuoteMeta(base64.StdEncoding.EncodeToString([]byte(canaryMessage))))

// A canaryCluster has a canary in a closed table, column, row and topic. The job "broken" has failed on one, the job
// "live" has one as a dead letter, and the DAG "d" has printed one. Only the token "grantee" may read them.
type canaryCluster struct {
	*console
	grantee, savepoint string
	bodies             map[string][]any // by operation
}

func newCanaryCluster(t *testing.T) *canaryCluster {
	ctx := t.Context()
	b, err := broker.Start(broker.Options{Topics: map[string]int32{"pay": 1}})
	noError(t, err)
	t.Cleanup(func() { b.Close() })
	producer, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.DefaultProduceTopic("pay"))
	noError(t, err)
	defer producer.Close()
	noError(t, producer.ProduceSync(ctx, kgo.StringRecord(canaryMessage)).FirstErr())
	c := new(canaryCluster)
	c.console, _ = newAuthor(t, node.Options{CheckpointInterval: 100 * time.Millisecond,
		Settings: map[string]string{"connections.kafka.default.bootstrap.servers": b.Addr()}}, nil)
	c.grantee = c.token("grantee", token.Submitter)
	writeTable(t, filepath.Join(c.lake, "hr", "pay"), "CANARY-table")
	writeTable(t, filepath.Join(c.lake, "hr", "cards"), "CANARY-column")
	writeTable(t, filepath.Join(c.lake, "hr", "staff"), "CANARY-row", "shown")
	for _, statement := range []string{
		"CREATE VIEW hr.few AS SELECT text FROM hr.staff WHERE text = 'shown' OR current_user = 'grantee'",
		"GRANT SELECT ON DATABASE hr TO grantee", "GRANT SELECT ON TOPIC 'pay' TO grantee",
		"GRANT SELECT (id) ON hr.cards TO PUBLIC",
		"GRANT SELECT ON VIEW hr.few TO PUBLIC", "GRANT SELECT ON TABLE hr.staff TO VIEW hr.few",
	} {
		noError(t, errorOf(c.admin.RunSQL(ctx, api.SQLRequest{Statement: statement})))
	}

	const cast = "steps: [{select: {n: \"cast(text as double)\"}}]\n"
	record := shopRecord(nil)
	record.Resources = []api.Resource{c.runFlow("broken", closedTable+cast+"sink: {delta: open.broken}\n")}
	noError(t, errorOf(c.admin.PutProject(ctx, record)))
	startFile(t, c.Cluster, "live.yaml",
		"flow: live\n"+closedTopic+cast+"sink: {delta: open.live}\nerrors: {delta: hr.errors}\n")
	poll(t, func(ctx context.Context) (api.DeadLetters, error) {
		return c.admin.DeadLetters(ctx, "live", api.DeadLettersRequest{})
	}, func(page api.DeadLetters) bool { return page.Total > 0 })
	saved, err := c.admin.TakeSavepoint(ctx, "live", api.SavepointRequest{})
	noError(t, err)
	c.savepoint = fmt.Sprint(saved.Epoch)

	shell := func(script string) *schedule.Process {
		return &schedule.Process{Command: []string{"/bin/sh", "-c", strings.ReplaceAll(script, "@", `CAN""ARY`)}}
	}
	noError(t, c.SubmitDAG(ctx, schedule.DAG{Name: "d", Tasks: []schedule.Task{
		{Name: "result", Process: shell(`echo "{\"result\": \"@\"}" >$WEIR_ANSWER`)},
		{Name: "fails", Process: shell(`echo @; exit 3`)},
	}}, ""))
	noError(t, errorOf(c.Schedules().Do(book.Command{Begin: &book.Begin{DAG: "d", ID: "r", Kind: book.Manual}})))
	testenv.Eventually(t, "the end of the run", func() (over bool) {
		c.Book().Look(func(s *book.State) { over = len(s.Live()) == 0 })
		return over
	})
	c.bodies = canaryBodies(t)
	return c
}

func canaryBodies(t *testing.T) map[string][]any {
	const topic = "CREATE TABLE t (text STRING) WITH ('connector' = 'kafka', 'topic' = 'pay', 'format' = 'json', " +
		"'scan.startup.mode' = 'earliest-offset');\n"
	all := map[string][]any{
		"Instances":     {api.InstanceQuery{AllTasks: true, Results: true}},
		"Lookup":        {object{"columns": []string{"id"}, "keys": [][]int64{{1 << 60}}}},
		"FollowSQL":     {api.FollowRequest{Statements: topic + "SELECT text FROM t"}},
		"RunSQL":        {api.SQLRequest{Statement: "SELECT * FROM hr.few"}},
		"GetState":      {api.StateRequest{Operator: "source"}},
		"ExportState":   {api.StateRequest{Operator: "source", To: "open.state"}},
		"CopySavepoint": {api.CopyRequest{To: filepath.Join(t.TempDir(), "copy")}},
	}
	add := func(name string, body any) { all[name] = append(all[name], body) }
	sources := []string{closedTopic}
	for _, table := range []string{"hr.pay", "hr.cards", "hr.staff"} {
		add("RunSQL", api.SQLRequest{Statement: "SELECT text FROM " + table})
		add("FollowSQL", api.FollowRequest{Statements: "SELECT text FROM " + table})
		sources = append(sources, strings.Replace(closedTable, "hr.pay", table, 1))
	}
	for _, source := range sources {
		text := api.JobSource{File: "live.yaml", Text: "flow: live\n" + source + copyText}
		add("PreviewFlow", text)
		add("CompileJob", text)
		job := packFlow(t, text.Text)
		for _, name := range []string{"RunJob", "PreviewUpgrade", "UpgradeJob", "CheckSystems"} {
			add(name, job)
		}
	}
	return all
}

func packFlow(t *testing.T, text string) api.JobRequest {
	t.Helper()
	job := api.JobRequest{Pack: filepath.Join(t.TempDir(), "flow.wj")}
	d, err := jobfile.Compile(t.Context(), builtin.Connectors(), "flow.yaml", []byte(text), jobfile.Options{})
	noError(t, err)
	noError(t, jobfile.Pack(d, job.Pack, ""))
	return job
}

// paths returns those at which an operation is asked.
func (c *canaryCluster) paths(op operation) (all []string) {
	_, pattern := op.methodAndPath()
	job := "broken"
	if op.name == "DeadLetters" || slices.Contains(needGrants, op.name) {
		job = "live"
	}
	if op.name == "Changes" {
		pattern += "?lineage=true&job={id}"
	}
	for _, table := range []string{"pay", "cards", "staff"} {
		all = append(all, strings.NewReplacer("{$}", "", "{id}", job, "{pipeline}", job, "{epoch}", c.savepoint,
			"{operator}", "source", "{dag}", "d", "{run}", "r", "{task}", "fails", "{project}", "shop",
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
			c.handler.ServeHTTP(w, r)
			cancel()
			if w.Code == http.StatusUnauthorized && op.role != token.Anyone {
				c.t.Fatalf("%s: the token no longer works: %s", op.route, w.Body)
			}
			all = append(all, fmt.Sprintf("%s %s %s: %d %v %s", method, path, text, w.Code, w.Header(), w.Body))
		}
	}
	return all
}

func TestNoRoleReadsACanary(t *testing.T) {
	testenv.Part(t, "scenarios")
	t.Setenv("PATH", filepath.Dir(testenv.Weir(t)))
	c := newCanaryCluster(t)
	few, err := c.operator.RunSQL(t.Context(), api.SQLRequest{Statement: "SELECT f.text, id FROM hr.few f, hr.cards"})
	wantJSON(t, few.Rows.Rows, err, `[["shown",1152921504606846976]]`)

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
	slices.SortStableFunc(operations, func(a, b operation) int { return stage(a) - stage(b) })
	for _, op := range operations {
		shows, refuses := slices.Contains(showCanaries, op.name), slices.Contains(needGrants, op.name)
		for _, role := range roles {
			for _, got := range c.responses(op, secrets[role]) {
				if canary.MatchString(got) {
					t.Errorf("the role %s reads a canary: %s", role, got)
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
			if shows && !canary.MatchString(got) || strings.Contains(got, "GRANT SELECT") {
				t.Errorf("the control fails, because the grantee gets %s", got)
			}
		}
	}
}

// A job is refused until its submitter has the one grant that it lacks.
func TestJobsNeedGrantsOnWhatTheyName(t *testing.T) {
	testenv.Part(t, "scenarios")
	b, err := broker.Start(broker.Options{Topics: map[string]int32{"in": 1, "out": 1, "letters": 1}})
	noError(t, err)
	defer b.Close()
	t.Setenv("TEST_BROKERS", b.Addr())
	t.Setenv("TEST_TOPIC", "in")
	settings := map[string]string{"connections.kafka.default.bootstrap.servers": "${env:TEST_BROKERS}"}
	c, ctx := newConsole(t, node.Options{Settings: settings}), t.Context()
	writeTable(t, filepath.Join(c.lake, "hr", "pay"), "a")
	kafka := func(options string) string { return "source: {kafka: {" + options + ", fields: {text: string}}}\n" }
	files := "source: {files: {path: " + c.lake + "/hr/pay/_delta_log, fields: {text: string}}}\n"
	submitter := catalog.Person{Name: "submitter", ID: c.keeper.IDs()["submitter"]}.Grantee()
	for _, tt := range []struct {
		flow string
		on   catalog.Object
		need catalog.Right
	}{
		{kafka("topic_pattern: i.*") + copyText, catalog.OnTopic("other"), catalog.Select},
		{kafka("topic: in") + "steps: [{select: [text]}]\nsink: {kafka: {topic: out}}\n",
			catalog.OnTopic("out"), catalog.Modify},
		{kafka("topic: in") + copyText + "errors: {kafka: {topic: letters}}\n", catalog.OnTopic("letters"), catalog.Modify},
		{kafka(`topic: "env:TEST_TOPIC"`) + copyText, catalog.OnSecret("env:TEST_TOPIC"), catalog.Usage},
		{kafka(`topic: "env:TEST_TOPIC"`) + copyText, catalog.OnTopic("in"), catalog.Select},
		{kafka("topic: in, properties: {client.id: x}") + copyText, catalog.OnSecret("env:TEST_BROKERS"), catalog.Usage},
		{closedTable + copyText, catalog.OnTable("hr", "pay"), catalog.Select},
		{files + copyText, catalog.OnDatabase("hr"), catalog.Select},
	} {
		job, admin := packFlow(t, "flow: f\n"+tt.flow), catalog.Person{Admin: true}
		noError(t, c.catalog().Grant(ctx, admin, catalog.Change{On: tt.on}))
		wantCode(t, tt.flow, errorOf(c.submitter.RunJob(ctx, job)), api.Forbidden)
		grant := catalog.Change{On: tt.on, Rights: []catalog.Right{tt.need}, Grantees: []string{submitter}}
		noError(t, c.catalog().Grant(ctx, admin, grant))
		noError(t, errorOf(c.submitter.CheckSystems(ctx, job)))
	}
}
