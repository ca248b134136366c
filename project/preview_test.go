package project_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/broker"
	"github.com/weirstream/weir/connectors/builtin/registry"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/objstore/stores"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/preview"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func options() preview.Options {
	return preview.Options{
		Options:  jobfile.Options{ReadFile: jobfile.FilesWithin("")}.ForFlow(registry.WithoutMySQLDrivers(stores.Openers())),
		Settings: map[string]string{}, Secrets: secret.New(""), Programs: true,
		MayRead: func(_ context.Context, d spec.Dataset) error {
			if d.Kind != spec.LakeTable {
				return nil
			}
			return errors.New(d.Name + " is closed")
		},
		MayReveal: func(string, map[string]string) error { return nil },

		ReadTimeout: testenv.Patience,
	}
}

// describe returns a line for each fault, stage, note and rejected record.
func describe(p api.FlowPreview) string {
	var b strings.Builder
	for _, f := range p.Faults {
		fmt.Fprintf(&b, "fault %d:%d %s\n", f.Line, f.Column, f.Message)
	}
	for _, s := range p.Stages {
		fmt.Fprintf(&b, "%s %d %s: %s\n", s.Role, s.Index, s.Name, s.Rows)
		if s.Note != "" {
			fmt.Fprintf(&b, "  %s\n", s.Note)
		}
		for _, r := range s.Rejected {
			fmt.Fprintf(&b, "  rejected %s: %s\n", r.Record, r.Reason)
		}
	}
	return b.String()
}

// expect runs a preview, each of whose lines must begin with the line of want.
func expect(t *testing.T, o preview.Options, limit int, text, want string) api.FlowPreview {
	t.Helper()
	p := preview.Run(t.Context(), api.FlowPreviewRequest{JobSource: api.JobSource{File: "f.yaml", Text: text}, Limit: limit}, o)
	got, wanted := strings.Split(strings.TrimSpace(describe(p)), "\n"), strings.Split(strings.TrimSpace(want), "\n")
	same := len(got) == len(wanted)
	for i := 0; same && i < len(got); i++ {
		same = strings.HasPrefix(got[i], wanted[i])
	}
	if !same {
		t.Errorf("got\n%swant%s", describe(p), want)
	}
	return p
}

func write(t *testing.T, name, text string) string {
	path := filepath.Join(t.TempDir(), name)
	noError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestNewestRecordsOfATopic(t *testing.T) {
	b, err := broker.Start(broker.Options{Topics: map[string]int32{"in": 2, "out": 1, "dead": 1, "empty": 1}})
	noError(t, err)
	defer b.Close()
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.DefaultProduceTopic("in"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	noError(t, err)
	defer cl.Close()
	var records []*kgo.Record
	for i := range 600 {
		records = append(records, &kgo.Record{Partition: int32(i / 598), Value: fmt.Appendf(nil, `{"n":%d}`, i), Timestamp: time.Unix(int64(i), 0)})
	}
	records[598].Value = []byte("no JSON")
	noError(t, cl.ProduceSync(t.Context(), records...).FirstErr())
	o := options()
	o.Settings["connections.kafka.default.bootstrap.servers"] = b.Addr()

	p := preview.Run(t.Context(), api.FlowPreviewRequest{Limit: 4, JobSource: api.JobSource{File: "f.yaml", Text: `flow: f
source: {kafka: {topic: in, start: committed, fields: {n: long}, metadata: {offset: offset}}}
steps: [{name: all, window: {every: 1h, select: {sum: sum(n), last: max(offset)}}}]
sink: {kafka: out}
errors: {kafka: dead}`}}, o)
	got := describe(p)
	if len(p.Stages) != 3 || len(p.Stages[0].Rows) != 3 || !strings.Contains(got, "rejected no JSON") || !strings.Contains(fmt.Sprintf("%s", p.Stages[2].Rows), `"sum":1792,"last":597`) {
		t.Errorf("got\n%s", got)
	}
	admin := kadm.NewClient(cl)
	groups, err := admin.ListGroups(t.Context())
	noError(t, err)
	ends, err := admin.ListEndOffsets(t.Context(), "out", "dead")
	if noError(t, err); len(groups) > 0 || ends["out"][0].Offset+ends["dead"][0].Offset > 0 {
		t.Errorf("the preview has left the groups %v and the offsets %v", groups, ends)
	}

	expect(t, o, 0, "flow: f\nsources: {a: {kafka: empty}, b: {kafka: missing}}\nsink: console\ntests: [{given: {b: [{n: 1}]}}]", `
source 0 a: []
  The source has no records now.
source 1 b: [{"n":1}]
  The source is not read: kafka: topic "missing" does not exist
sink 0 sink: [{"n":1}]`)
}

func TestUnfinishedFlows(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	const source = "flow: f\nsource: {exec: {command: [\"false\"], format: json, fields: {n: long}}}\ntests: [{given: [{n: 1, x: a}, {n: 2}, {n: b}]}]\n"
	const rows = `source 0 source: [{"n":1,"x":"a"} {"n":2}]
  The source is not read: exec cannot be read without
  rejected {"n":"b"}`
	for name, tt := range map[string]struct{ text, want string }{
		"no YAML":   {"flow: [", "fault 1:1 this is not valid YAML"},
		"no source": {"flow: f\nsink: console", "fault 1:1 the flow has no source"},
		"no sink":   {source, "fault 1:1 the flow has no sink\n" + rows},
		"a step with a mistake, whose fields the records need not have": {source + "steps:\n- where: n > 1\n- where: other = 1 and length(n, n) > 0\n- drop: x\nsink: console",
			"fault 6:\n" + rows + "\nstep 0 1 where: [{\"n\":2}]"},
		"a step without its options": {source + "steps: [{name: d, dedupe: {}}]\nsink: console", "fault 4:\nfault 4:\n" + rows},
		"one of two sinks": {source + "steps: [{route: {a: n = 1, b: otherwise}}]\nsinks: {a: {kafka: {}}, b: console}",
			"fault 5:\n" + rows + "\nstep 0 1 route: [{\"n\":1,\"x\":\"a\"} {\"n\":2}]\nsink 1 b: [{\"n\":2}]"},
		"a sink that needs types": {source + "sink: {delta: t}", "fault 4:8 a table has columns\n" + rows},
		"a step that rejects": {source + "steps: [{select: {r: 1 / (n - 1)}}]\nsink: console",
			rows + "\nstep 0 1 select: [{\"r\":1\n  rejected {\"n\":1\nsink 0 sink: [{\"r\":1"},
		"a query": {source + "steps: [{name: q, sql: SELECT max(n) AS m FROM input}]\nsink: {kafka: {topic: t, key: m}}", rows + "\nstep 0 q: [{\nsink 0 sink: [{"},
		"a table that is closed": {source + "steps: [{name: e, enrich: {table: hr.pay, by: n, add: {p: long}}}]\nsink: console",
			rows + "\nstep 0 e: []\n  The preview ends before this step: hr.pay is closed."},
		"a request that writes": {source + "steps: [{name: r, request: {url: '" + server.URL + "/{n}', method: PUT}}]\nsink: console",
			rows + "\nstep 0 r: []\n  The preview ends before this step: its requests use PUT"},
		"a module that was not sent": {source + "steps: [{name: s, script: {wasm: m.wasm, fields: {n: long}}}]\nsink: console",
			"fault 4:34 the module cannot be read: only the text of the flow was sent\n" + rows},
		"one of two sources": {"flow: f\nsources: {a: {kafka: {}}, b: {datagen: {rows_per_second: 1, number_of_rows: 2, fields: {n: long}}}}\nsink: console",
			"fault 2:\nsource 1 b: [{\"n\":\n  These are the first generated rows."},
	} {
		t.Run(name, func(t *testing.T) { expect(t, options(), 0, tt.text, tt.want) })
	}
}

func TestFilesStayWhereTheyAre(t *testing.T) {
	path := write(t, "a.jsonl", `{"s":"a","n":1,"d":1,"t":"2026-01-01T00:00:00Z","b":true,"mixed":1,"z":null}
{"s":"b","n":2,"d":1.5,"t":"2026-01-01T00:00:01.5+01:00","mixed":"x","o":{"a":1}}
{"beyond":"the limit"}
`)
	for _, source := range []string{"files: {after: delete, watch: 1s, ", "tail: {format: json, start: end, "} {
		p := expect(t, options(), 2, "flow: f\nsource: {"+source+"path: "+path+"}}\nsteps: [{select: [s]}]\nsink: {files: "+path+".out}", `
source 0 source: [{"s":"a"
  These are the first
step 0 1 select: [{"s":"a"} {"s":"b"}]
sink 0 sink: [{"s":"a"} {"s":"b"}]`)
		const want = "[{s string true} {n long true} {d double true} {t timestamp true} {b boolean? false} {mixed variant true} {z variant? false} {o variant? false}]"
		if got := fmt.Sprint(p.Stages[0].Fields); got != want {
			t.Errorf("the fields are %s", got)
		}
	}
	if left, err := os.ReadDir(filepath.Dir(path)); err != nil || len(left) != 1 || left[0].Name() != "a.jsonl" {
		t.Errorf("the folder has %v: %v", left, err)
	}
	expect(t, options(), 0, "flow: f\nsource: {tail: "+write(t, "log", "one\nM\xfcller\n")+"}\nsink: console", `
source 0 source: [{"line":"one"} {"line": "M\\xfcller"}]
  These are the first lines of the logs.
sink 0 sink: [{"line":"one"}`)
}

func TestCallsToOtherSystems(t *testing.T) {
	var requests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		fmt.Fprintf(w, `{"said":%q}`, r.Header.Get("Authorization"))
	}))
	defer server.Close()
	t.Setenv("TEST_TOKEN", "not-to-be-shown")
	text := `flow: f
source: {http: {url: "` + server.URL + `", every: 1h, bearer: "${env:TEST_TOKEN}"}}
steps:
  - rename: {said: first}
  - {name: e, enrich: {url: "` + server.URL + `", by: first, bearer: "${env:TEST_TOKEN}", add: {said: string}}}
  - {name: s, script: {command: [cat], fields: {said: string}}}
sink: console`
	const hidden = `"Bearer \u0024{env:TEST_TOKEN}"`
	const before = `
source 0 source: [{"said":` + hidden + `}]
  These are the first records of one poll.
step 0 1 rename:
step 1 e: [{"first":` + hidden + `,"said":` + hidden + `}]
step 2 s: `
	o := options()
	expect(t, o, 0, text, before+`[{"said":`+hidden+"}]\nsink 0 sink: [{")
	expect(t, o, 0, strings.Replace(text, "[cat]", "[/no/such/program]", 1), before+"[]\n  The preview ends here, and the job would fail:\nsink 0 sink: []")
	o.Programs = false
	expect(t, o, 0, text, before+"[]\n  The preview ends before this step: programs run only on task managers")

	requests.Store(0)
	expect(t, o, 0, "flow: f\nsource: {http: {url: \""+server.URL+"\", body: take}}\nsink: console", "source 0 source: []\n  The source is not read: its requests are POSTs\nsink 0 sink: []")
	o.Sealed = true
	expect(t, o, 0, text, `
source 0 source: []
  The source is not read: this cluster runs only signed packs
step 0 1 rename: []
step 1 e: []
  The preview ends before this step: this cluster runs only signed packs`)
	expect(t, o, 0, "flow: f\nparameters: {p: \"env:TEST_TOKEN\"}\nsource: {kafka: t}\nsteps: [{select: {p: \"upper(:p)\"}}]\nsink: console\ntests: [{given: [{}]}]", `
source 0 source: [{}]
  The source is not read
step 0 1 select: [{"p":"ENV:TEST_TOKEN"}]
sink 0 sink: `)
	if requests.Load() > 0 {
		t.Errorf("the server got %d requests", requests.Load())
	}
}

func TestRowsBeyondTheLimitAreCounted(t *testing.T) {
	path := write(t, "a.jsonl", "["+strings.Repeat("1,", 1500)+"1]\n")
	expect(t, options(), 0, "flow: f\nsource: {files: "+path+"}\nsteps: [{each: \"$[*]\"}]", `
fault 1:1 the flow has no sink
source 0 source: [{"value":[1,1,
  These are
step 0 1 each: [{"value":1} {"value":1}
  Only 1000 of 1501 rows are shown.`)
}
