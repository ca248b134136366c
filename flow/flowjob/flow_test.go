package flowjob_test

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/taskmanager/pack"
)

// The manual names every step with all its settings.
func TestManualIsWhole(t *testing.T) {
	const flows = "reference/flows.md"
	names := func(page, name string, settings []flow.Setting) {
		text, err := os.ReadFile("../../docs/" + page)
		if err != nil {
			t.Fatal(err)
		}
		wanted := []string{name}
		for _, s := range settings {
			wanted = append(wanted, s.Name)
		}
		for _, word := range wanted {
			if !strings.Contains(string(text), "`"+word+"`") {
				t.Errorf("docs/%s does not mention `%s`", page, word)
			}
		}
	}
	for _, s := range flow.Steps() {
		names(flows, s.Name, s.Settings)
	}
}

// A flow becomes a job whose rows and states can travel, and what the schema for editors
// knows is what flows have.
func TestFlowsAreJobs(t *testing.T) {
	text, err := flow.Schema()
	if err != nil {
		t.Fatal(err)
	}
	var schema struct{ Properties map[string]any }
	if err := json.Unmarshal(text, &schema); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob("testdata/*.yaml")
	more, merr := filepath.Glob("../../examples/flows/*.yaml")
	if files = append(files, more...); err != nil || merr != nil || len(files) < 6 {
		t.Fatal(files, err, merr)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var parts map[string]any
		if err := yaml.Unmarshal(text, &parts); err != nil {
			t.Fatal(err)
		}
		for part := range parts {
			if schema.Properties[part] == nil {
				t.Errorf("%s: the schema has no %s", file, part)
			}
		}
		f, err := flow.Parse(file, text)
		if err != nil {
			t.Fatal(err)
		}
		job, err := f.Build(nil)
		if err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		if _, err := pack.Describe(job); err != nil {
			t.Errorf("%s: %v", file, err)
		}
	}
}

// Records go back to the steps that refused them; where that would change what they mean they stay, and
// one sentence says why. They keep no others back.
func TestAgain(t *testing.T) {
	f, err := flow.Parse("f.yaml", []byte(`flow: f
sources:
  a: {files: {path: a, format: csv, fields: {id: long, at: timestamp}, time: at}}
  b: {files: {path: b, format: excel, fields: {id: long, at: timestamp}, time: at}}
steps:
  - where: id > 0
  - dedupe: {by: id, within: 1h}
    name: once
  - select: {id: id}
    name: ids
sink: {kafka: {topic: out}}
errors: {kafka: {topic: refused}}
`))
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ step, want string }{
		{"ids", ""}, {"sink", ""},
		{"1 where", "\"1 where\" rejected stay pending (1), because they would pass the stateful step \"once\""}, {"once", "--apart"}, {"a", "--apart"},
		{"a lines", "lines of CSV files that \"a\" rejected stay pending"}, {"b lines", "rows of workbooks that \"b\""}, {"gone", "no longer has that step: choose another with --at"},
	} {
		can, stay, err := f.Back(nil, []flow.Refusal{{Step: tt.step, Record: `{"id":1}`}, {Step: "sink"}}, false)
		if len(can)+len(stay) != 2 {
			t.Errorf("%s: %v go back, %v stay", tt.step, can, stay)
		}
		if err == nil && len(stay) > 0 {
			err = errors.New(stay[0])
		}
		if err == nil {
			text, fault := f.Again(can)
			var again *flow.Flow
			if again, err = flow.Parse("f.yaml", text); err == nil && fault == nil {
				_, err = again.Build(nil)
			}
		}
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want %q", tt.step, err, tt.want)
		}
	}
}
