package flowjob

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/stream/spi"
)

// Plans that earlier versions stored for an http sink name these operators, and their checkpoints are of the kind http.
func TestHTTPSinkKeepsItsOperators(t *testing.T) {
	for policy, want := range map[string]string{"drop": "drop_rejected=true", "{files: /refused}": "continues=http"} {
		f, err := Parse(builtin.Connectors(), "f.yaml", []byte("flow: f\nsource: {kafka: in}\nsink: {http: 'http://127.0.0.1:1'}\nerrors: "+policy))
		if err != nil {
			t.Fatal(err)
		}
		job, err := f.Build(nil)
		if err != nil {
			t.Fatal(err)
		}
		g := job.Graph()
		option, value, _ := strings.Cut(want, "=")
		if options := g.Operator("sink").Connector.Options; g.Operator("sink refused") == nil || options[option] != value {
			t.Errorf("errors: %s: the sink has the options %v, and its rejects go to %v", policy, options, g.Operator("sink refused"))
		}
	}
}

// Whatever a sink refuses for good under errors: drop is told: what its server does by a hook, other rows where they come out.
func TestSinksTellOfDroppedRows(t *testing.T) {
	for sink, settings := range map[string]string{
		"redis": `{url: "redis://h", stream: s}`, "mqtt": `{url: "mqtt://h", topic: t}`, "opensearch": `{url: "http://h", index: i}`, "postgres": `{table: t}`, "mysql": `{table: t}`,
		"kafka": "t", "files": "out", "delta": "t", "http": "http://h",
	} {
		f, err := Parse(builtin.Connectors(), "f.yaml", fmt.Appendf(nil, "flow: f\nsource: {kafka: {topic: a, fields: {n: long}}}\nsteps: [{select: {n: n}}]\nsink: {%s: %s}\nerrors: drop\n", sink, settings))
		if err != nil {
			t.Fatal(err)
		}
		job, err := f.Build(nil)
		if err != nil {
			t.Fatal(err)
		}
		g := job.Graph()
		hook := slices.ContainsFunc(job.Hooks("sink"), func(h spi.Hook) bool { return h.Dropped != nil })
		if !hook && g.Operator("sink refused") == nil {
			t.Errorf("%s: nobody hears of rows that it drops", sink)
		}
	}
}

// A sink that would reject every row, or never mark a folder, is reported before the flow runs.
func TestSinkWithoutEventTime(t *testing.T) {
	for _, tt := range []struct{ source, sink, want string }{
		{"", `folder: "%Y"`, "folder uses event time"},
		{"", `file_prefix: "%Y"`, "file_prefix uses event time"},
		{"", `folder: "%Y", time_column: at, success_file: _SUCCESS`, "success_file waits for the end of the input"},
		{"", `folder: "%Y", time_column: at`, ""},
		{"", `folder: "%Y", time: clock, success_file: _SUCCESS`, ""},
		{"time: at", `folder: "%Y", success_file: _SUCCESS`, ""},
	} {
		const text = "flow: f\nsource: {files: {path: in, fields: {at: timestamp}, %s}}\nsink: {files: {path: out, %s}}"
		got := ""
		if f, err := Parse(builtin.Connectors(), "f.yaml", fmt.Appendf(nil, text, tt.source, tt.sink)); err != nil {
			got = err.Error()
		} else if warnings := f.Warnings(); len(warnings) > 0 {
			got = fmt.Sprint(warnings)
		}
		if !strings.Contains(got, tt.want) || tt.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", tt.sink, got, tt.want)
		}
	}
}

func TestDeadLettersOfDeletedFiles(t *testing.T) {
	for after, want := range map[string]int{"delete": 1, "rename": 0} {
		f, err := Parse(builtin.Connectors(), "f.yaml", []byte("flow: f\nsource: {files: {path: in, as: whole, after: "+after+"}}\nsink: {files: {path: out, as: whole}}\nerrors: {files: bad}"))
		if err != nil {
			t.Fatal(err)
		}
		if len(f.Warnings()) != want {
			t.Errorf("after: %s has the warnings %v, want %d", after, f.Warnings(), want)
		}
	}
}

// Nothing in such a flow shows that its script turns deletes into rows.
func TestWarnsOfDeletesThroughAScript(t *testing.T) {
	const text = `flow: f
source: {postgres: {table: s, fields: {id: long}}}
steps: [%s]
sink: {postgres: {table: t, key: id, %s}}`
	const script = "{name: s, script: {command: [cat], fields: {id: long}}}"
	for _, tt := range []struct {
		step, option string
		warns        bool
	}{{script, "", true}, {script, "changes: apply", false}, {script, "changes: events", false}, {"{select: [id]}", "", false}} {
		f, err := Parse(builtin.Connectors(), "f.yaml", fmt.Appendf(nil, text, tt.step, tt.option))
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(f.Warnings()); strings.Contains(got, "writes deletes as rows") != tt.warns {
			t.Errorf("%s with %q has the warnings %s", tt.step, tt.option, got)
		}
	}
}
