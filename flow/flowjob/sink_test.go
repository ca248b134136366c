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
	for after, want := range map[string]bool{"delete": true, "rename": false} {
		_, err := Parse(builtin.Connectors(), "f.yaml", []byte("flow: f\nsource: {files: {path: in, as: whole, after: "+after+"}}\nsink: {files: {path: out, as: whole}}\nerrors: {files: bad}"))
		if (err != nil) != want || want && !strings.Contains(err.Error(), "use after: move") {
			t.Errorf("after: %s: got %v", after, err)
		}
	}
}

// No sink and no window takes a delete or an old row for a new one.
func TestUnmarkedChangesAreRefused(t *testing.T) {
	const (
		table    = "postgres: {table: s, fields: {id: long, at: timestamp}, time: at}"
		declared = "postgres: {table: s, fields: {id: long, _change_type: string}}"
		feed     = "delta: {table: s, changes: feed, fields: {id: long}}"
		debezium = "kafka: {topic: s, envelope: debezium, fields: {id: long}}"
		ids      = "{select: [id]}"
		script   = "{name: s, script: {command: [cat], fields: {id: long}}}"
		window   = "{name: w, window: {every: 1h, by: id, select: {n: count(*)}}}"
	)
	for _, tt := range []struct{ source, steps, sink, cure string }{
		{table, ids, "delta: t", "give it key"},
		{table, "{set: {x: id + 1}}", "delta: t", "give it key"},
		{feed, ids, "mysql: {table: t}", "give it key"},
		{debezium, "", "delta: {table: t, new_fields: columns}", "give it key"},
		{table, ids, "files: out", "declare _change_type"},
		{table, script, "postgres: {table: t, key: id}", "set changes: apply"},
		{table, script, "files: out", "if the script handles them"},
		{table, window, "delta: t", "the window would add"},

		{table, ids, "delta: {table: t, key: id}", ""},
		{table, ids, "delta: {table: t, changes: events}", ""},
		{table, ids, "console: {}", ""},
		{table, "", "files: out", ""},
		{declared, "{select: [id, _change_type]}", "delta: t", ""},
		{table, script, "postgres: {table: t, key: id, changes: apply}", ""},
		{table, script, "postgres: {table: t, key: id, changes: events}", ""},
		{table, `{where: "_change_type = 'insert'"}, ` + window, "delta: t", ""},
		{"postgres: {table: s, growing: id, fields: {id: long}}", ids, "delta: t", ""},
	} {
		text := fmt.Appendf(nil, "flow: f\nsource: {%s}\nsteps: [%s]\nsink: {%s}", tt.source, tt.steps, tt.sink)
		_, err := Parse(builtin.Connectors(), "f.yaml", text)
		if (err == nil) != (tt.cure == "") || !strings.Contains(fmt.Sprint(err), tt.cure) {
			t.Errorf("%s\ngot %v, want %q", text, err, tt.cure)
		}
	}
}
