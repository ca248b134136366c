package web

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/broker"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/taskmanager/pack"
)

func shopRecord(settings map[string]string) api.Project {
	return api.Project{Name: "shop", Environment: "prod", State: api.Applied, Commit: "abc", User: "ada", Settings: settings,
		Resources: []api.Resource{{Kind: api.JobResource, Name: "orders"}}}
}

func TestProjectRecords(t *testing.T) {
	t.Parallel()
	const eu = "connections.kafka.eu.bootstrap.servers"
	c, ctx := newConsole(t, node.Options{Settings: map[string]string{eu: "127.0.0.1:1", "alerts.ops.webhook": "http://127.0.0.1:1"}}), t.Context()
	for want, change := range map[string]func(*api.Project){
		"only on the cluster of weir dev":   func(p *api.Project) { p.Environment = "dev" },
		"belongs to no connection":          func(p *api.Project) { p.Settings["lake.root"] = "/" },
		"would change connections.kafka.eu": func(p *api.Project) { p.Settings["connections.kafka.eu.sasl.username"] = "x" },
		"would change alerts.ops":           func(p *api.Project) { p.Settings["alerts.ops.webhook"] = "http://127.0.0.1:2" },
		"want alerts.CHANNEL.KIND":          func(p *api.Project) { p.Settings["alerts.team.pigeon"] = "x" },
		`channel "team", which neither`:     func(p *api.Project) { p.Alerts = []api.AlertRule{{To: []string{"ops", "team"}}} },
	} {
		p := shopRecord(map[string]string{})
		change(&p)
		if e := wantCode(t, want, errorOf(c.submitter.PutProject(ctx, p)), api.Refused); !strings.Contains(e.Message, want) {
			t.Errorf("got %v, want %s", e, want)
		}
	}
	p := shopRecord(map[string]string{eu: "127.0.0.1:1", "connections.mysql.db.password": "swordfish", "connections.mysql.db.user": "secret:user"})
	p.By = "somebody else"
	wantCode(t, "an operator", errorOf(c.operator.PutProject(ctx, p)), api.Forbidden)
	noError(t, errorOf(c.submitter.PutProject(ctx, p)))
	c.wantAudited("submitter POST /projects map[commit:abc environment:prod project:shop revision:1 state:applied user:ada]")

	all, err := c.viewer.Projects(ctx)
	noError(t, err)
	wantJSON(t, []any{all.Development, all.Projects[0].By, all.Projects[0].Resources, all.Projects[0].Settings}, nil,
		`[false,"submitter",[{"kind":"job","name":"orders"}],{"`+eu+`":"`+hidden+`","connections.mysql.db.password":"`+hidden+`","connections.mysql.db.user":"secret:user"}]`)
	history, err := c.viewer.ProjectHistory(ctx, "shop")
	if err != nil || len(history.Revisions) != 1 || history.Revisions[0].Commit != "abc" {
		t.Errorf("got %+v, %v", history, err)
	}
	wantCode(t, "another name", errorOf(c.viewer.Project(ctx, "blog")), api.NotFound)

	p.Name, p.Environment, p.Resources[0].Name = "blog", "dev", "posts"
	noError(t, errorOf(Client(New(c.Cluster, Options{Development: true})).PutProject(ctx, p)))
}

func TestDeploymentHidesTextsFromViewers(t *testing.T) {
	t.Parallel()
	c, ctx, p := newConsole(t, node.Options{}), t.Context(), shopRecord(nil)
	p.State = api.Applying
	noError(t, errorOf(c.submitter.PutProject(ctx, p)))
	texts := []string{"MARK"}
	report := api.DeploymentReport{Warnings: texts, Steps: []api.DeploymentStep{{
		Kind: api.JobResource, Name: "orders", State: api.StepFailed, Error: "MARK", Details: texts, Loses: texts,
		Datasets: []api.OutputChange{{Way: api.WayRebuild, Why: "MARK", After: &api.OutputVersion{SQL: "MARK"}}},
	}}}
	wantCode(t, "another token", c.admin.ReportDeployment(ctx, "shop", 1, report), api.Forbidden)
	noError(t, c.submitter.ReportDeployment(ctx, "shop", 1, report))
	for client, want := range map[*api.Client]int{c.viewer: 0, c.operator: 6} {
		d, err := client.Deployment(ctx, "shop", 1)
		noError(t, err)
		text, err := json.Marshal(d)
		if err != nil || strings.Count(string(text), "MARK") != want || d.Report.Steps[0].Name != "orders" {
			t.Errorf("got %s, %v; want %d texts", text, err, want)
		}
	}
}

func TestOnlyAdminsAddSettingsWhereCodeIsSigned(t *testing.T) {
	t.Parallel()
	key, err := pack.NewKey(filepath.Join(t.TempDir(), "key"))
	noError(t, err)
	c, ctx := newConsole(t, node.Options{Signers: []string{key}}), t.Context()
	p := shopRecord(map[string]string{"alerts.team.webhook": "http://127.0.0.1:1"})
	wantCode(t, "a new channel", errorOf(c.submitter.PutProject(ctx, p)), api.Forbidden)
	wantCode(t, "datasets", errorOf(c.submitter.ApplyDatasets(ctx, api.DatasetsRequest{Settings: p.Settings})), api.Forbidden)
	p, err = c.admin.PutProject(ctx, p)
	noError(t, err)
	p, err = c.submitter.PutProject(ctx, p)
	noError(t, err)
	p.Settings["alerts.team.webhook"] = "http://127.0.0.1:2"
	wantCode(t, "a changed channel", errorOf(c.submitter.PutProject(ctx, p)), api.Forbidden)
}

// wantChanges sends a request as a dry run and then for real. Both must report one line for each dataset that has want.
func wantChanges(t *testing.T, c *api.Client, r api.DatasetsRequest, want ...string) {
	t.Helper()
	for _, r.DryRun = range []bool{true, false} {
		got, err := c.ApplyDatasets(t.Context(), r)
		noError(t, err)
		for i, c := range got.Changes {
			line := fmt.Sprintf("create=%v alter=%v loses=%s refused=%s.", c.Create, c.Alter, c.Loses, c.Refused)
			if !strings.Contains(line, want[i]) {
				t.Errorf("dry run %v: %s: got %s, want %s", r.DryRun, c.Dataset, line, want[i])
			}
		}
		if len(got.Changes) != len(want) {
			t.Errorf("got %d changes, want %d", len(got.Changes), len(want))
		}
	}
}

const (
	created   = "create=true alter=[] loses= refused=."
	unchanged = "create=false alter=[] loses= refused=."
)

func topicOf(name string, partitions int, config map[string]string) api.TopicDefinition {
	return api.TopicDefinition{Dataset: api.Dataset{Kind: api.TopicDataset, Name: name, Connection: "own"}, Partitions: partitions, Config: config}
}

func ownBroker(t testing.TB) map[string]string {
	b, err := broker.Start(broker.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.Close() })
	return map[string]string{"connections.kafka.own.bootstrap.servers": b.Addr()}
}

func TestTopicsOfAProjectsConnectionCanBeRead(t *testing.T) {
	t.Parallel()
	c, ctx, p := newConsole(t, node.Options{}), t.Context(), shopRecord(ownBroker(t))
	noError(t, errorOf(c.submitter.PutProject(ctx, p)))
	noError(t, errorOf(c.viewer.Topics(ctx, "own", api.PageParams{})))
	p.Name, p.Resources[0].Name, p.Settings["connections.kafka.own.client.id"] = "blog", "posts", "blog"
	noError(t, errorOf(c.submitter.PutProject(ctx, p)))
	wantCode(t, "a name with two meanings", errorOf(c.viewer.Topics(ctx, "own", api.PageParams{})), api.NotFound)
}

func TestApplyTopics(t *testing.T) {
	t.Parallel()
	c := newConsole(t, node.Options{})
	r := api.DatasetsRequest{Settings: ownBroker(t), Topics: []api.TopicDefinition{
		topicOf("a", 2, map[string]string{"retention.ms": "5000"}), topicOf("b", 2, nil), topicOf("c", 0, nil), topicOf("d", 1, nil)}}
	wantChanges(t, c.submitter, r, created, created, created, created)
	c.wantAudited("submitter POST /datasets map[created:topic:a@own topic:b@own topic:c@own topic:d@own]")
	wantChanges(t, c.submitter, r, unchanged, unchanged, unchanged, unchanged)

	r.Topics = []api.TopicDefinition{topicOf("a", 3, map[string]string{"retention.ms": "4000"}), topicOf("b", 1, nil),
		topicOf("c", 0, map[string]string{"cleanup.policy": "delete,compact"}), topicOf("d", 1, nil),
		topicOf("e", 1, map[string]string{"retention.ms": "long"}), topicOf("f", 1, nil), topicOf("no name", 1, nil)}
	r.Topics[3].Replicas, r.Topics[5].Dataset.Connection = 3, "unknown"
	refusals := []string{"cannot reduce them to 1", "", "1 replicas, not 3", "the broker refuses it", `no Kafka connection "unknown"`, "refused=the broker"}
	refusals[1] = "loses=records that the cleanup policy delete,compact removes refused=."
	wantChanges(t, c.submitter, r, append([]string{"retention.ms from 5000 to 4000] loses=records older than 4000 ms refused=."}, refusals...)...)
	refusals[1] = unchanged
	wantChanges(t, c.submitter, r, append([]string{unchanged}, refusals...)...)
	r.Topics = []api.TopicDefinition{topicOf("a", 3, map[string]string{"retention.ms": "-1"})}
	wantChanges(t, c.submitter, r, "alter=[retention.ms from 4000 to -1] loses= refused=.")
}

func tableOf(name string, columns ...api.Column) api.TableDefinition {
	return api.TableDefinition{Dataset: api.Dataset{Kind: api.TableDataset, Name: name}, Columns: columns}
}

func TestApplyTables(t *testing.T) {
	t.Parallel()
	c := newConsole(t, node.Options{})
	apply := func(d api.TableDefinition, want string) {
		t.Helper()
		wantChanges(t, c.submitter, api.DatasetsRequest{Tables: []api.TableDefinition{d}}, want)
	}
	id, note := api.Column{Name: "id", Type: "long", NotNull: true}, api.Column{Name: "note", Type: "string"}
	d := tableOf("silver.orders", id)
	for i, text := range []string{"byte", "short", "integer", "float", "double", "boolean", "binary", "date", "timestamp", "timestamp_ntz", "decimal(9,2)", "map<string,array<struct<a:long>>>"} {
		d.Columns = append(d.Columns, api.Column{Name: fmt.Sprint("c", i), Type: text})
	}
	apply(d, created)
	table, err := c.viewer.Table(t.Context(), "silver", "orders", api.TableParams{})
	if err != nil || fmt.Sprint(table.Columns) != fmt.Sprint(d.Columns) {
		t.Errorf("got %v, %v; want %v", table.Columns, err, d.Columns)
	}
	d.Dataset.Name = "Silver.Orders"
	apply(d, unchanged)

	apply(tableOf("plain", id), created)
	d = tableOf("plain", note, id)
	d.Properties = map[string]string{"delta.appendOnly": "true"}
	apply(d, "alter=[add column note string delta.appendOnly to true] loses= refused=.")
	apply(d, unchanged)
	d.Properties["delta.appendOnly"] = "perhaps"
	apply(d, "refused=deltalake")
	d.PartitionBy = []string{"note"}
	apply(d, "partitioned by [], not by [note]")
	apply(tableOf("plain", id), "DROP COLUMN note")
	apply(tableOf("plain", note, api.Column{Name: "id", Type: "string"}), "column id is long, not string")
	apply(tableOf("plain", note, api.Column{Name: "id", Type: "long"}), "DROP NOT NULL")
	apply(tableOf("plain", note, id, api.Column{Name: "n", Type: "long", NotNull: true}), "let it be null")
	apply(tableOf("x", api.Column{Name: "n", Type: "long, m long"}), "the type")
	apply(tableOf("../x", id), "not the name of a table")
	apply(tableOf("silver", id), "silver is a database")
	apply(tableOf("plain.x", id), "plain is a table")
	apply(tableOf("gold.later"), unchanged)

	c.grant("silver", "submitter", catalog.Select)
	apply(tableOf("silver.more", id), "no right to create")
	d = tableOf("silver.orders")
	d.Properties = map[string]string{"owner": "ada"}
	apply(d, "no right to modify")
}

// BenchmarkCompareDatasets is the cost of a plan for 1,250 topics and as many tables that match.
func BenchmarkCompareDatasets(b *testing.B) {
	c, err := node.Start(context.Background(), node.Options{Dir: b.TempDir()})
	if err != nil {
		b.Fatal(err)
	}
	defer c.Close()
	client, r := Client(New(c, Options{})), api.DatasetsRequest{Settings: ownBroker(b)}
	for i := range 1250 {
		r.Topics = append(r.Topics, topicOf(fmt.Sprint("t", i), 1, map[string]string{"retention.ms": "5000"}))
		r.Tables = append(r.Tables, tableOf(fmt.Sprint("silver.t", i), api.Column{Name: "id", Type: "long"}))
	}
	apply := func() {
		got, err := client.ApplyDatasets(b.Context(), r)
		for _, c := range got.Changes {
			if c.Refused != "" || c.Create == r.DryRun {
				b.Fatalf("%+v", c)
			}
		}
		if err != nil {
			b.Fatal(err)
		}
	}
	apply()
	for r.DryRun = true; b.Loop(); {
		apply()
	}
}

func TestStoredFilesNeedTheRoleAndTheSignature(t *testing.T) {
	t.Parallel()
	keyFile := filepath.Join(t.TempDir(), "key")
	key, err := pack.NewKey(keyFile)
	noError(t, err)
	c, ctx := newConsole(t, node.Options{Signers: []string{key}}), t.Context()
	files := api.ProjectFiles{Files: map[string]api.ProjectFile{"a.sql": {Content: []byte("SELECT 1")}}}
	readToSign := func(as *api.Client) error {
		ref, err := c.submitter.PutProjectFiles(ctx, "shop", files)
		noError(t, err)
		return errorOf(as.ProjectFiles(ctx, "shop", ref.Hash, api.ProjectFilesParams{Signed: true}))
	}
	wantCode(t, "unsigned files", readToSign(c.submitter), api.Refused)
	files.SignedBy, files.Signature, err = pack.SignDAG(keyFile, files.SignedBytes())
	noError(t, err)
	noError(t, readToSign(c.submitter))
	wantCode(t, "an operator", readToSign(c.operator), api.Forbidden)
	files.Params = map[string]string{"least": "1"}
	wantCode(t, "files that were changed since", readToSign(c.submitter), api.Refused)
}
