package openlineage

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/project/lineage"
)

func TestNames(t *testing.T) {
	connections := map[string]string{
		"connections.kafka.default.bootstrap.servers": "SSL://k1:9093,k2:9093", "connections.kafka.eu.bootstrap.servers": "secret:eu",
		"connections.postgres.default.url": "postgres://me:password@db/shop?sslmode=require",
		"connections.mysql.erp.host":       "erp", "connections.mysql.erp.port": "3307", "connections.mysql.erp.database": "stock",
	}
	for _, c := range [][4]string{
		{"/data/lake/", "gold.carts", "file", "/data/lake/gold/carts"},
		{"s3://key:password@shop/lake?region=eu", "gold.carts", "s3://shop", "lake/gold/carts"},
		{"abfss://lake@shop.dfs.core.windows.net", "carts", "abfss://lake@shop.dfs.core.windows.net", "/carts"},
		{"", "gold.carts", "lake", "gold.carts"},
		{"/data", "gs://shop/carts", "gs://shop", "carts"},
		{"", "topic:orders", "kafka://k1:9093", "orders"},
		{"", "topic:orders@eu", "kafka://eu", "orders"},
		{"", "postgres:orders", "postgres://db:5432", "shop.public.orders"},
		{"", "postgres:sales.orders@other", "postgres://other", "sales.orders"},
		{"", "mysql:items@erp", "mysql://erp:3307", "stock.items"},
		{"", "files:sftp://till:22/logs", "file://till:22", "/logs"},
		{"", "address:https://prices.example", "https://prices.example", "/"},
		{"", "keys:price:{sku}@redis://cache:6379/0", "redis://cache:6379/0", "price:{sku}"},
	} {
		if got := (namer{map[string]string{"lake.root": c[0]}, connections}).of(lineage.Parse(c[1])); got != (name{c[2], c[3]}) {
			t.Errorf("%s in %q is %q, want %q", c[1], c[0], got, c[2:])
		}
	}
}

func shop() *api.Project {
	orders, silver := lineage.Parse("topic:orders"), lineage.Table("silver.orders")
	return &api.Project{Name: "shop", Environment: "prod", OpenLineage: "http://receiver.invalid/api/v1/lineage", Resources: []api.Resource{
		{Kind: api.TopicResource, Name: "topic:orders"},
		{Kind: api.JobResource, Name: "clean", Digest: "1", Outputs: []api.Output{{
			Dataset: silver, Mode: api.WriteView, Inputs: []api.Input{{Dataset: orders}},
			Columns: []api.ColumnLineage{{Name: "total", Type: "long", From: []api.ColumnRef{{Dataset: orders, Column: "price"}}}, {Name: "one", Type: "long"}},
		}}},
		{Kind: api.DAGResource, Name: "nightly", Checks: []api.Check{{Task: "check", Dataset: silver}}, Outputs: []api.Output{{
			Dataset: lineage.Table("gold.copy"), Mode: api.WriteReplace, Task: "copy", Inputs: []api.Input{{Dataset: silver}},
			Columns: []api.ColumnLineage{{Name: "*", From: []api.ColumnRef{{Dataset: silver, Column: "*"}}}},
		}}},
	}}
}

// events returns one line for each kind of event of each job.
func events(t *testing.T) string {
	var text bytes.Buffer
	at, settings := time.Unix(1e9, 0), map[string]string{"lake.root": "/lake"}
	for _, j := range Jobs(shop()) {
		all := []Event{j.Event(at, settings)}
		for _, kind := range []EventType{Start, Running, Complete, Fail, Abort} {
			all = append(all, Run{Job: j, Key: "1", Reason: "it broke"}.event(kind, at, settings))
		}
		for _, e := range all {
			if err := json.NewEncoder(&text).Encode(e); err != nil {
				t.Fatal(err)
			}
		}
	}
	return text.String()
}

func TestEventsHaveWhatIsKnown(t *testing.T) {
	text := events(t)
	for _, want := range []string{
		`"job":{"namespace":"weir://shop.prod","name":"clean"`,
		`"fields":{"total":{"inputFields":[{"namespace":"kafka://default","name":"orders","field":"price"}]}}`,
		`"fields":[{"name":"total","type":"long"},{"name":"one","type":"long"}]`,
		`"inputs":[{"namespace":"file","name":"/lake/silver/orders"}],"outputs":[{"namespace":"file","name":"/lake/gold/copy"}]`,
		`"name":"nightly.check"`, `"message":"it broke"`,
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no event has %s", want)
		}
	}
}

// validate runs testdata/validate.py on good events, and then on damaged ones, each of which it must refuse.
func validate(t *testing.T, damages [][2]string, args ...string) {
	python, err := exec.Command(filepath.Join(testenv.Root(t), "deploy/real/py.sh"), "lineage").Output()
	if err != nil {
		testenv.Missing(t, "deploy/real/py.sh lineage fails: %v", err)
	}
	good := events(t)
	for _, damage := range append([][2]string{{}}, damages...) {
		cmd := exec.Command(strings.TrimSpace(string(python)), append([]string{"testdata/validate.py"}, args...)...)
		cmd.Stdin = strings.NewReader(strings.ReplaceAll(good, damage[0], damage[1]))
		out, err := cmd.CombinedOutput()
		want := "invalid: "
		if damage[0] == "" {
			want = "18 events are valid"
		}
		if !strings.HasPrefix(string(out), want) {
			t.Errorf("with %q: %v: %s", damage, err, out)
		}
	}
}

var damages = [][2]string{
	{`"runId":"`, `"runId":"x`}, {`"START"`, `"BEGIN"`}, {`"field":`, `"column":`}, {`"name":"total",`, ""},
	{`"programmingLanguage"`, `"language"`}, {`"integration":"WEIR",`, ""}, {`1-2-0/Schema`, `9-9-9/Schema`},
}

func TestEventsMatchTheSchemas(t *testing.T) {
	testenv.Part(t, "projects")
	spec := os.Getenv("WEIR_OPENLINEAGE_SPEC")
	if spec == "" {
		testenv.NotApplicable(t, "WEIR_OPENLINEAGE_SPEC does not name the folder spec of OpenLineage's repository")
	}
	validate(t, append(damages, [2]string{`"_producer"`, `"producer"`}, [2]string{`T01:46:40Z`, ""}), spec)
}

// The client's classes are generated from the schemas, which no package has.
func TestOpenLineagesClientTakesTheEvents(t *testing.T) {
	testenv.Part(t, "projects")
	validate(t, damages)
}
