package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/weirstream/weir/cmd/weir/source"
)

func TestKindOfEachSpellingOfYAML(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.yaml")
	for text, want := range map[string]source.Kind{
		"dag: a\ntasks:\n  t:\n    flow: b": source.DAGFile,
		"{dag: a, tasks: {t: {flow: b}}}":   source.DAGFile,
		"\ufeffdag: a":                      source.DAGFile,
		`"flow" : a`:                        source.FlowFile,
		"dags: a":                           source.UnknownFile,
	} {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if got := source.KindOf(path); got != want {
			t.Errorf("%q is %q, want %q", text, got.Name, want.Name)
		}
	}
}
