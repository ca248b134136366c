package project

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/lineage"
)

// storedAs returns the job that a cluster has stored of a text, if the compiler then planned it like another one.
func storedAs(t *testing.T, p *Project, file, planned, text string) []byte {
	t.Helper()
	d, err := jobfile.Compile(t.Context(), testConnectors, file, []byte(planned), p.CompileOptions(emptyLake{}))
	if err != nil {
		t.Fatal(err)
	}
	quoted := func(s string) string {
		q, _ := json.Marshal(s)
		return `"text": ` + string(q)
	}
	return []byte(strings.Replace(string(d.Text()), quoted(planned), quoted(text), 1))
}

// loadAfter loads the files in the current folder, with some changes, against a cluster that has applied some jobs.
func loadAfter(t *testing.T, stored map[string][]byte, changes files) (*Project, error) {
	t.Helper()
	record, mux := api.Project{}, http.NewServeMux()
	answer := func(route string, value any) {
		mux.HandleFunc(route, func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(value) })
	}
	for file, text := range stored {
		d, err := jobfile.Open(testConnectors, file, text)
		if err != nil {
			t.Fatal(err)
		}
		name := d.Pipeline()
		outputs, _ := lineage.OfJob(d, nil)
		record.Resources = append(record.Resources, api.Resource{Kind: api.JobResource, Name: name, File: file, Outputs: outputs})
		answer("GET /jobs/"+name, map[string]string{"id": name})
		answer("POST /jobs/"+name+"/flow", api.FlowText{Text: text})
	}
	answer("GET /projects/shop", record)
	server := httptest.NewServer(mux)
	defer server.Close()
	for name, text := range changes {
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	c, err := config.Read(".")
	if err != nil {
		t.Fatal(err)
	}
	cluster := func(context.Context) (*api.Client, error) {
		return api.NewClient(api.Options{Addresses: []string{server.URL}})
	}
	return Load(t.Context(), testConnectors, c, Options{Lake: emptyLake{}, Cluster: cluster})
}

const storedInput = `CREATE TABLE t (id BIGINT, n INT) WITH ('connector' = 'kafka', 'topic' = 'orders');
	CREATE MATERIALIZED VIEW g.input AS SELECT id, n FROM t;`

func TestUnchangedJobNeedNotCompile(t *testing.T) {
	const planned = "CREATE MATERIALIZED VIEW g.a AS SELECT id, n, 5 AS pct FROM g.input;"
	const scheduled = "CREATE MATERIALIZED VIEW g.daily SCHEDULE EVERY 1 DAY AS SELECT id FROM g.a;"
	const chosen = "SET 'sql.dialect.version' = '1';"
	unparsed := strings.Replace(planned, "5 AS pct", "5pct", 1)
	for name, tt := range map[string]struct {
		text, edit, input string
		kept              bool
		dags              int
	}{
		"a refused setting":       {text: chosen + planned, kept: true},
		"refused syntax":          {text: unparsed, kept: true},
		"a schedule":              {text: chosen + planned + scheduled, kept: true, dags: 1},
		"an unreadable schedule":  {text: unparsed + scheduled},
		"an edit":                 {text: chosen + planned, edit: " "},
		"a lost column of input":  {text: chosen + planned, input: "id"},
		"a retyped one, unparsed": {text: unparsed, input: "id, string(n) AS n"},
	} {
		t.Run(name, func(t *testing.T) {
			before := mustLoad(t, files{"input.sql": storedInput})
			stored := storedAs(t, before, "a.sql", planned, tt.text)
			changes := files{"a.sql": tt.text + tt.edit, "b.sql": viewOf("g.b", "g.a")}
			if tt.input != "" {
				changes["input.sql"] = strings.Replace(storedInput, "SELECT id, n", "SELECT "+tt.input, 1)
			}
			p, err := loadAfter(t, map[string][]byte{"a.sql": stored}, changes)
			if (err == nil) != tt.kept {
				t.Fatalf("got %v", err)
			}
			if tt.kept && (string(p.JobAt("a.sql").Definition.Text()) != string(stored) || len(p.DAGs) != tt.dags ||
				!strings.Contains(fmt.Sprint(p.Warnings), "its next edit must correct this")) {
				t.Errorf("the job is not the stored one, or it has the DAGs %v and the warnings %v", p.DAGs, p.Warnings)
			}
		})
	}
}

func TestUnchangedFlowNeedNotCompile(t *testing.T) {
	const text = "flow: a\nsource: {kafka: {topic: orders, fields: {s: string}}}\n" +
		"steps: [{set: {ends: \"regexp_like(s, '7$')\"}}]\nsink: {delta: g.a}\n"
	mustLoad(t, nil)
	for edit, kept := range map[string]bool{"": true, "# edited\n": false} {
		if _, err := loadAfter(t, map[string][]byte{"a.yaml": []byte(text)}, files{"a.yaml": text + edit}); (err == nil) != kept {
			t.Errorf("with %q: %v", edit, err)
		}
	}
}

// The readers of a table are planned with the types that its unchanged job writes, and not with those of the compiler.
func TestReadersGetTheStoredTypes(t *testing.T) {
	const view = "CREATE MATERIALIZED VIEW g.a AS SELECT id, n + 1 AS m FROM g.input;"
	const flow = "flow: a\nsource: {kafka: {topic: orders, fields: {id: bigint, n: int}}}\n" +
		"steps: [{select: {id: id, m: n + 1}}]\nsink: {delta: g.a}\n"
	for file, text := range map[string]string{"a.sql": view, "a.yaml": flow} {
		before, stored := mustLoad(t, files{"input.sql": storedInput}), []byte(text)
		if jobfile.IsSQL(file) {
			stored = storedAs(t, before, file, strings.Replace(view, "n + 1", "n + 1L", 1), view)
		}
		for edit, want := range map[string]string{"": "long", "\n": "integer"} {
			changes := files{file: text + edit, "b.sql": "CREATE MATERIALIZED VIEW g.b AS SELECT m FROM g.a"}
			p, err := loadAfter(t, map[string][]byte{file: stored}, changes)
			if err != nil {
				t.Fatal(err)
			}
			if got := sqlOf(p.JobAt("b.sql")).TableReads()[0].Columns[0].Type.String(); got != want {
				t.Errorf("with %q in %s, the reader gets %s, want %s", edit, file, got, want)
			}
		}
	}
}
