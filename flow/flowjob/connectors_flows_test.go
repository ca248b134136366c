package flowjob_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/connectors/builtin/testdata/tally"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/flow/flowtest"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/test/rig/cluster"
)

// A bench runs flows with the built-in connectors and the test connector.
type bench struct {
	dir        string
	connectors *spec.Registry
	settings   map[string]string

	mu    sync.Mutex
	lines []string // that tally sinks got
}

func newBench(t *testing.T) *bench {
	b := &bench{dir: t.TempDir()}
	b.connectors = builtin.Connectors().With(tally.Spec(func(line string) {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.lines = append(b.lines, strings.ReplaceAll(line, b.dir, "DIR"))
	}))
	return b
}

// run runs flows to their end, one after the other, and compares what their tally sinks got with want, in any order.
func (b *bench) run(t *testing.T, want []string, flows ...string) {
	t.Helper()
	jobs := map[string]node.Build{}
	for i, text := range flows {
		f, err := flow.ParseWith(b.connectors, "f.yaml", fmt.Appendf(nil, "flow: f%d\n%s", i, strings.ReplaceAll(text, "DIR", b.dir)))
		check(t, err)
		jobs[f.Name] = f.Graph
	}
	c := cluster.Start(t, node.Options{Dir: b.dir, Jobs: jobs, Connectors: b.connectors, Settings: b.settings})
	for i := range flows {
		c.RunToEnd(node.RunRequest{Pack: fmt.Sprint("f", i), KeyGroups: 2})
	}
	c.Stop()
	b.mu.Lock()
	defer b.mu.Unlock()
	if slices.Sort(b.lines); !slices.Equal(b.lines, slices.Sorted(slices.Values(want))) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(b.lines, "\n"), strings.Join(want, "\n"))
	}
}

// A connector that is one folder and one more entry of the registry runs in flows, has its options checked, and appears
// in the JSON Schema and in the manual.
func TestNewConnector(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.run(t, []string{`> {"n":2}`, `> {"n":3}`}, "source: {tally: 3}\nsteps: [where: n > 1]\nsink: {tally: {prefix: '> '}}")

	const mistaken = "flow: f\nsource: {tally: {up_to: 0}}\nsink: {tally: {prefx: a}}"
	_, err := flow.ParseWith(b.connectors, "f.yaml", []byte(mistaken))
	contains(t, "the faults", fmt.Sprint(err), `f.yaml:2:25: up_to is "0": want at least 1`, `f.yaml:3:16: there is no setting of tally named "prefx"`)
	_, err = flow.Parse("f.yaml", []byte(mistaken))
	contains(t, "the faults without the connector", fmt.Sprint(err), `there is no source named "tally"`)

	schema, err := flow.SchemaWith(b.connectors)
	check(t, err)
	contains(t, "the JSON Schema", string(schema), `"tally"`, `"up_to"`, "The text before each row.")

	page := optionsPage(b.connectors)
	contains(t, "its options", page, "| `up_to` | integer | required | The last number. |", "| `field` | text | `n` |", "| `prefix` | text | | The text before each row. |")
	contains(t, "the index", page, "| [`tally`](#tally-source) | yes | yes | |")
	contains(t, "the headings", page, "## tally source\n", "## tally sink\n")
}

func contains(t *testing.T, what, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%s should contain %q, and is: %.600s", what, part, text)
		}
	}
}

// What a Kafka sink takes from columns comes back as metadata. Options that only Go jobs had reach both drivers.
func TestKafkaColumnsAndMetadata(t *testing.T) {
	t.Parallel()
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "orders"))
	check(t, err)
	defer broker.Close()
	b := newBench(t)
	b.settings = map[string]string{"connections.kafka.default.bootstrap.servers": broker.ListenAddrs()[0]}
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	check(t, err)
	defer client.Close()
	check(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("before the start")}).FirstErr())
	at := clock.Wall().Now().UTC().Format(time.RFC3339)
	check(t, os.WriteFile(b.dir+"/in.jsonl", fmt.Appendf(nil, `{"id":1,"user":"ann","p":1,"at":%q,"trace":"t1"}`+"\n"+`{"id":2,"p":0,"at":%[1]q}`+"\n", at), 0o644))
	b.run(t, []string{
		`{"id":1,"user":"ann","trace":"t1","place":"orders/1/0","same":true}`,
		`{"id":2,"user":null,"trace":null,"place":"orders/0/1","same":true}`,
	}, `
source: {files: {path: DIR/in.jsonl, fields: {user: "string?", p: int, at: timestamp, trace: "string?"}}}
sink:
  kafka: {topic: orders, key: user, partition: p, timestamp: at, headers: {trace_id: trace},
    guarantee: at_least_once, properties: {compression.type: gzip}}`, `
source:
  kafka:
    topic_pattern: ord.*
    start: specific
    start_offsets: [orders/0=1, orders/1=0]
    until_end: true
    fields: {id: long, at: timestamp}
    metadata: {k: key, h: headers, t: topic, p: partition, o: offset, written: timestamp}
steps:
  - select:
      id: id
      user: k
      trace: cast(optional(h.trace_id) as string)
      place: concat(t, '/', cast(p as string), '/', cast(o as string))
      same: written = at
sink: tally`)
}

// Files and Delta tables have metadata, which hides a field of the same name, and a flow writes CSV that a flow can read.
func TestFileAndTableMetadata(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	check(t, os.WriteFile(b.dir+"/in.jsonl", []byte(`{"id":1,"row":"x","note":"=a,b"}`+"\n\n"+`{"id":2,"note":null}`+"\n"), 0o644))
	b.run(t, []string{
		`json {"id":1,"from":"DIR/in.jsonl","row":1,"note":"=a,b"}`, `json {"id":2,"from":"DIR/in.jsonl","row":3,"note":null}`,
		`delta {"v":1,"id":1,"note":"=a,b"}`, `delta {"v":1,"id":2,"note":null}`,
		`csv {"note":"'=a,b","id":1,"row":2}`, `csv {"note":null,"id":2,"row":3}`,
	}, `
source: {files: {path: DIR/in.jsonl, fields: {id: long}, metadata: {from: file, row: line}}}
sink: {tally: {prefix: "json "}}`, `
source: {files: {path: DIR/in.jsonl, fields: {id: long, note: "string?"}}}
steps: [select: [id, note]]
sinks:
  table: {delta: {table: notes, compression: zstd}}
  sheet: {files: {path: DIR/csv, format: csv, header: true, escape_formulas: true}}`, `
source: {delta: {table: notes, start_version: 1, until_end: true, metadata: {v: version}}}
sink: {tally: {prefix: "delta "}}`, `
source: {files: {path: DIR/csv, format: csv, header: true, fields: {note: "string?", id: long}, metadata: {row: line}}}
sink: {tally: {prefix: "csv "}}`)
	if files, err := filepath.Glob(b.dir + "/csv/*.csv"); err != nil || len(files) != 1 {
		t.Errorf("the CSV files are %v, %v", files, err)
	}
}

// A flow's test gives the values of metadata columns like those of fields.
func TestMetadataInFlowTests(t *testing.T) {
	f, err := flow.Parse("f.yaml", []byte(`flow: f
source: {kafka: {topic: in, metadata: {user: key}}}
steps: [select: {who: upper(user)}]
sink: console
tests: [{name: keys, given: [{user: ann}, {id: 1}], expect: [{who: ANN}, {who: null}]}]`))
	check(t, err)
	if results, err := flowtest.Run(f); err != nil || len(results) != 1 || results[0].Says != "" {
		t.Errorf("got %v, %v", results, err)
	}
}

func TestMistakesInNewOptions(t *testing.T) {
	const typed = "source: {kafka: {topic: in, fields: {id: string, b: binary}}}\nsteps: [select: [id, b]]\n"
	for text, want := range map[string]string{
		"source: {kafka: {topic: in, metadata: {k: kye}}}\nsink: console":           `2:43: kafka has no metadata "kye": it has key, `,
		"source: {kafka: {topic: in, until_end: true, end: latest}}\nsink: console": "2:40: until_end and end exclude each other",
		"source: {files: {path: in, separator: ';;'}}\nsink: console":               `2:39: ";;" is no separator`,
		"source: {kafka: in}\nsink: {files: {path: out, format: csv}}":              "add a last step that names them",

		typed + "sink: {files: {path: out, format: csv}}":                              "4:35: column b is a binary, which has no place in a CSV line",
		typed + "sink: {kafka: {topic: out, partition: id}}":                           "4:39: partition names a column of type long, and id is a string",
		typed + "sink: {kafka: {topic: out, headers: {a: idd}}}":                       `4:41: the rows have no "idd" here`,
		typed + "sink: {delta: {table: t, commit_interval: 1m}, failover: {files: f}}": "4:43: a failover decides where the rows of each checkpoint go",
	} {
		_, err := flow.Parse("f.yaml", []byte("flow: f\n"+text))
		contains(t, "the fault of "+text, fmt.Sprint(err), want)
	}
}
