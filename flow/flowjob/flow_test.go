package flowjob_test

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/taskmanager/pack"
)

// The manual describes every step. TestReference covers their options.
func TestManualIsWhole(t *testing.T) {
	const page = "docs/reference/flows.md"
	text, err := os.ReadFile("../../" + page)
	check(t, err)
	for _, s := range flow.Steps() {
		if !regexp.MustCompile(`(?m)^### .*\b` + s.Name + `\b`).Match(text) {
			t.Errorf("%s has no heading for the step %s", page, s.Name)
		}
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
