package web

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/broker"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/schedule"
)

// change gives the submitter some rights on an object, or takes them. Without any, it closes the object.
func (c *console) change(on catalog.Object, revoke bool, rights ...catalog.Right) {
	change := catalog.Change{On: on, Rights: rights, Revoke: revoke}
	if rights != nil {
		change.Grantees = []string{catalog.Person{Name: "submitter", ID: c.keeper.IDs()["submitter"]}.Grantee()}
	}
	noError(c.t, c.catalog().Grant(c.t.Context(), catalog.Person{Admin: true}, change))
}

// packJob packs SQL, or a flow without its first line.
func packJob(t *testing.T, text string) api.JobRequest {
	t.Helper()
	if strings.HasPrefix(text, "CREATE") {
		return packFile(t, "f.sql", text)
	}
	return packFlow(t, "flow: f\n"+text)
}

// previewed returns the whole preview of a flow as JSON.
func previewed(t *testing.T, as *api.Client, flow string) string {
	source := api.JobSource{File: "f.yaml", Text: "flow: f\n" + flow}
	got, err := as.PreviewFlow(t.Context(), api.FlowPreviewRequest{JobSource: source})
	noError(t, err)
	text, err := json.Marshal(got)
	noError(t, err)
	return string(text)
}

func sqlTopic(name string) string {
	return fmt.Sprintf("CREATE TABLE %s (text STRING) WITH ('connector' = 'kafka', 'topic' = '%[1]s', "+
		"'format' = 'json', 'scan.startup.mode' = 'earliest-offset');\n", name)
}

// A job is refused until its submitter has the one grant that it lacks.
func TestJobsNeedGrantsOnWhatTheyName(t *testing.T) {
	testenv.Part(t, "faults")
	b, err := broker.Start(broker.Options{Topics: map[string]int32{"in": 1, "out": 1, "letters": 1, "a": 1, "b": 1}})
	noError(t, err)
	defer b.Close()
	t.Setenv("TEST_BROKERS", b.Addr())
	t.Setenv("FLUME_BROKERS", b.Addr())
	t.Setenv("GROUP", "readers")
	settings := map[string]string{"connections.kafka.default.bootstrap.servers": "${env:TEST_BROKERS}",
		"connections.kafka.flume.bootstrap.servers": "${env:FLUME_BROKERS}"}
	c, ctx := newConsole(t, node.Options{Settings: settings}), t.Context()
	writeTable(t, filepath.Join(c.lake, "hr", "pay"), "a")
	kafka := func(options string) string { return "source: {kafka: {" + options + ", fields: {text: string}}}\n" }
	files := "source: {files: {path: " + c.lake + "/hr/pay/_delta_log, fields: {text: string}}}\n"
	insert := sqlTopic("a") + sqlTopic("b") + "INSERT INTO b SELECT text FROM a"
	for _, tt := range []struct {
		flow string
		on   catalog.Object
		need catalog.Right
	}{
		{kafka("topic_pattern: i.*") + copyText, catalog.OnTopic("other"), catalog.Select},
		{kafka("topic: in") + "steps: [{select: [text]}]\nsink: {kafka: {topic: out}}\n",
			catalog.OnTopic("out"), catalog.Modify},
		{kafka("topic: in") + copyText + "errors: {kafka: {topic: letters}}\n", catalog.OnTopic("letters"), catalog.Modify},
		{kafka(`topic: in, properties: {group.id: "env:GROUP"}`) + copyText, catalog.OnSecret("env:GROUP"), catalog.Usage},
		{kafka("topic: in") + copyText, catalog.OnTopic("in"), catalog.Select},
		{kafka("topic: in, properties: {client.id: x}") + copyText, catalog.OnSecret("env:TEST_BROKERS"), catalog.Usage},
		{"source: {flume_kafka: {connection: flume, topic: in, properties: {client.id: x}, fields: {text: string}}}\n" +
			copyText, catalog.OnSecret("env:FLUME_BROKERS"), catalog.Usage},
		{insert, catalog.OnTopic("a"), catalog.Select},
		{insert, catalog.OnTopic("b"), catalog.Modify},
		{closedTable + copyText, catalog.OnTable("hr", "pay"), catalog.Select},
		{files + copyText, catalog.OnDatabase("hr"), catalog.Select},
	} {
		job := packJob(t, tt.flow)
		c.change(tt.on, false)
		wantCode(t, tt.flow, errorOf(c.submitter.RunJob(ctx, job)), api.Forbidden)
		c.change(tt.on, false, tt.need)
		noError(t, errorOf(c.submitter.CheckSystems(ctx, job)))
	}
	for topic, denied := range map[string]bool{"a": true, "b": false} {
		grow := api.TopicDefinition{Dataset: api.Dataset{Kind: api.TopicDataset, Name: topic}, Partitions: 2}
		got, err := c.submitter.ApplyDatasets(ctx, api.DatasetsRequest{Topics: []api.TopicDefinition{grow}})
		if err != nil || denied != strings.Contains(got.Changes[0].Refused, "GRANT MODIFY") {
			t.Errorf("more partitions for %s: %+v, %v, want denied = %v", topic, got, err, denied)
		}
	}
}

func TestJobsCannotReadTheFilesOfANode(t *testing.T) {
	testenv.Part(t, "faults")
	open, other := t.TempDir(), t.TempDir()
	c, _ := newAuthor(t, node.Options{Secrets: secret.New(open + "/secrets"), Checkpoints: open + "/checkpoints",
		Settings: map[string]string{"files.allow": open}}, nil)
	dir := filepath.Dir(c.lake)
	writeTable(t, c.lake+"/hr/pay", "CANARY")
	writeTable(t, c.lake+"/_origin/f", "CANARY")
	writeTable(t, other+"/table", "CANARY")
	for _, folder := range []string{
		open + "/secrets", open + "/checkpoints", open + "/in", open + "/linked", other, dir, c.lake + "/hr",
	} {
		noError(t, os.MkdirAll(folder, 0o700))
		noError(t, os.WriteFile(folder+"/a.jsonl", []byte(canaryMessage+"\n"), 0o600))
	}
	for link, to := range map[string]string{
		open + "/hr": c.lake + "/hr", c.lake + "/alias": c.lake + "/hr",
		open + "/linked/b.jsonl": open + "/secrets/a.jsonl", open + "/in/b.jsonl": "a.jsonl",
	} {
		noError(t, os.Symlink(to, link))
	}
	source := func(options string) string { return "source: {" + options + ", fields: {text: string}}}\n" }
	files := func(path string) string { return source("files: {path: '"+path+"'") + copyText }
	table := func(path string) string { return source("delta: {table: '"+path+"'") + copyText }
	allowed := files(open + "/in")
	step := func(text string) string { return strings.Replace(allowed, "steps: [", "steps: ["+text+", ", 1) }
	const own, outside, unclear, grant = "own files", "files.allow", "cannot tell", "GRANT SELECT"
	reads := map[string]string{
		files(open + "/secrets/a.jsonl"):        own,
		files(open + "/checkpoints/*.jsonl"):    own,
		files(open + "/sec*/a.jsonl"):           own,
		files(dir + "/a.jsonl"):                 own,
		files(open + "/linked"):                 own,
		files(other + "/a.jsonl"):               outside,
		files(open + "/hr/a.jsonl"):             grant,
		files(open + "/in/../secrets/a.jsonl"):  unclear,
		table(other + "/table"):                 outside,
		table(open + "/hr/pay"):                 grant,
		table("alias/pay"):                      grant,
		table("alias.pay"):                      grant,
		table("file://" + c.lake + "/%68r/pay"): grant,
		table("_origin/f"):                      own,
	}
	all := map[string]string{
		files("a.jsonl"): unclear,
		source("tail: {path: "+other+"/a.jsonl") + copyText:                                     outside,
		source("exec: {command: [echo]") + copyText:                                             outside,
		source("files: {path: "+open+"/in, after: move, move_to: "+other) + copyText:            outside,
		step("{name: s, script: {command: [cat], fields: {text: string}}}"):                     outside,
		step("{name: s, enrich: {by: text, file: " + other + "/a.jsonl, add: {more: string}}}"): outside,
		strings.Replace(allowed, "delta: open.copy", "files: {path: "+dir+"/out}", 1):           own,
		"CREATE TABLE t (text STRING) WITH ('connector' = 'filesystem', 'format' = 'json', 'path' = '" + open +
			"/secrets');\nCREATE MATERIALIZED VIEW v AS SELECT text, count(*) AS n FROM t GROUP BY text": own,
	}
	maps.Copy(all, reads)

	for text := range all {
		noError(t, errorOf(c.submitter.CheckSystems(t.Context(), packJob(t, text))))
	}
	c.grant("hr", "operator", catalog.Select) // the only grant
	for text, want := range all {
		e := wantCode(t, text, errorOf(c.submitter.RunJob(t.Context(), packJob(t, text))), api.Forbidden)
		if !strings.Contains(e.Message, want) {
			t.Errorf("%s: got %v, want %s", text, e, want)
		}
	}
	for text, want := range reads {
		if got := previewed(t, c.submitter, text); canary.MatchString(got) || !strings.Contains(got, want) {
			t.Errorf("%s: the preview is %s, want %s", text, got, want)
		}
		if got := previewed(t, c.admin, text); !canary.MatchString(got) {
			t.Errorf("%s: the control fails, because an admin gets %s", text, got)
		}
	}
	if got := previewed(t, c.submitter, allowed); !canary.MatchString(got) {
		t.Errorf("the preview of an allowed folder is %s", got)
	}
	noError(t, errorOf(c.submitter.RunJob(t.Context(), packJob(t, allowed))))
}

func TestSecretsNeedUsage(t *testing.T) {
	testenv.Part(t, "faults")
	ctx, secrets := t.Context(), t.TempDir()
	noError(t, os.WriteFile(secrets+"/s", []byte("open.t"), 0o600))
	c, _ := newAuthor(t, node.Options{Secrets: secret.New(secrets)}, nil)
	writeTable(t, c.lake+"/open/t", "CANARY")
	flow := strings.Replace(closedTable, "hr.pay", `"secret:s"`, 1) + copyText
	record := shopRecord(nil)
	record.Settings = map[string]string{"connections.postgres.db.password": "secret:s"}
	dag := schedule.DAG{Name: "d", Tasks: []schedule.Task{
		{Name: "t", Process: &schedule.Process{Command: []string{"true"}, Env: map[string]string{"A": "${secret:s?}"}}},
	}}
	byPath := api.DatasetsRequest{Settings: map[string]string{"connections.postgres.db.sslkey": secrets + "/s"}}
	c.change(catalog.OnSecret("secret:s"), false)
	for _, denied := range []bool{true, false} {
		for what, err := range map[string]error{
			"a job":             errorOf(c.submitter.CheckSystems(ctx, packJob(t, flow))),
			"a project":         errorOf(c.submitter.PutProject(ctx, record)),
			"a DAG":             c.submitter.SubmitDAG(ctx, dag),
			"the file of a key": errorOf(c.submitter.ApplyDatasets(ctx, byPath)),
		} {
			if denied != (err != nil) || denied && !strings.Contains(err.Error(), "GRANT USAGE") {
				t.Errorf("%s: %v, want denied = %v", what, err, denied)
			}
		}
		got := previewed(t, c.submitter, flow)
		if denied == canary.MatchString(got) || denied != strings.Contains(got, "GRANT USAGE") {
			t.Errorf("the preview is %s, want denied = %v", got, denied)
		}
		c.change(catalog.OnSecret("secret:s"), false, catalog.Usage)
	}
}

func TestRevokeEndsAFollowedQuery(t *testing.T) {
	testenv.Part(t, "faults")
	c, _ := newAuthor(t, node.Options{}, nil)
	writeTable(t, c.lake+"/hr/pay", "a")
	server := httptest.NewServer(c.handler)
	defer server.Close()
	client, err := api.NewClient(api.Options{Addresses: []string{server.Listener.Addr().String()}})
	noError(t, err)
	noError(t, c.keeper.Revoke("submitter"))
	client = client.WithToken(c.token("submitter", token.Submitter))
	c.change(catalog.OnTable("hr", "pay"), false, catalog.Select)
	ctx, cancel := context.WithTimeout(t.Context(), testenv.Patience)
	defer cancel()
	s, err := client.FollowSQL(ctx, api.FollowRequest{Statements: "SELECT text FROM hr.pay"})
	noError(t, err)
	defer s.Close()
	noError(t, errorOf(s.Next())) // the columns
	e, err := s.Next()
	wantJSON(t, e.Changes, err, `[{"row":["a"]}]`)

	c.change(catalog.OnTable("hr", "pay"), true, catalog.Select)
	if e, err := s.Next(); err != nil || !strings.Contains(e.Error, "GRANT SELECT") {
		t.Errorf("after the revocation, the query gets %+v, %v", e, err)
	}
	if stored := c.storedAudit(); !strings.Contains(stored, "submitter read TABLE hr.pay") {
		t.Errorf("the audit log lacks the read:\n%s", stored)
	}
}

// A running job is suspended with its state while its submitter lacks a privilege that it needs.
func TestARevocationSuspendsAJob(t *testing.T) {
	t.Parallel()
	c, ctx := newConsole(t, node.Options{Secret: "the secret of this cluster"}), t.Context()
	pay := catalog.OnTable("hr", "pay")
	writeTable(t, c.lake+"/hr/pay", "a")
	c.change(pay, false, catalog.Select)
	noError(t, errorOf(c.submitter.RunJob(ctx, packJob(t, closedTable+copyText))))
	await := func(phase fsm.Phase, denied string) (j api.Job) {
		t.Helper()
		testenv.Within(t, testenv.Patience, "the job is "+string(phase), func() (err error) {
			j, err = c.operator.Job(ctx, "f")
			if err == nil && (j.Phase != phase || !strings.Contains(j.Denied, denied) || denied == "" && j.Denied != "") {
				err = fmt.Errorf("it is %s: %s", j.Phase, j.Denied)
			}
			return err
		})
		return j
	}
	await(fsm.Running, "")

	c.change(pay, true, catalog.Select)
	j := await(fsm.Suspended, "GRANT SELECT ON TABLE hr.pay TO submitter")
	if len(j.Epochs) == 0 || j.Submitter != "submitter" {
		t.Errorf("the job of %q is suspended with the checkpoints %v", j.Submitter, j.Epochs)
	}
	c.Jobs.Continue(j.ID) // as the end of an apply or an erasure does
	if _, err := c.Jobs.Checkpoint(ctx, j.ID, true); !errors.Is(err, jobmanager.ErrNoJob) {
		t.Errorf("the suspended job is asked for a savepoint: %v", err)
	}
	c.change(pay, false, catalog.Select)
	if resumed := await(fsm.Running, ""); resumed.ID != j.ID || resumed.Restarts != 0 {
		t.Errorf("the job goes on as %s, with %d restarts", resumed.ID, resumed.Restarts)
	}

	noError(t, c.keeper.Revoke("submitter"))
	await(fsm.Suspended, "that token was revoked")
	noError(t, errorOf(c.admin.UpgradeJob(ctx, "f", packJob(t, closedTable+copyText))))
	await(fsm.Running, "")

	anna := c.token("anna", token.Submitter)
	c.grant("hr", "anna", catalog.Select)
	noError(t, errorOf(c.admin.WithToken(anna).UpgradeJob(ctx, "f", packJob(t, closedTable+copyText))))
	noError(t, c.keeper.Revoke("anna"))
	await(fsm.Suspended, "anna submitted it")
	noError(t, errorOf(c.operator.CancelJob(ctx, "f")))
	await(fsm.Canceled, "")
}
