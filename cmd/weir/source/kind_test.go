package source

import (
	"os"
	"path/filepath"
	"testing"
)

func TestKindOfEachSpellingOfYAML(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.yaml")
	for text, want := range map[string]Kind{
		"dag: a\ntasks:\n  t:\n    flow: b": DAGFile,
		"{dag: a, tasks: {t: {flow: b}}}":   DAGFile,
		"\ufeffdag: a":                      DAGFile,
		`"flow" : a`:                        FlowFile,
		"dags: a":                           UnknownFile,
	} {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if got := KindOf(path); got != want {
			t.Errorf("%q is %q, want %q", text, got.Name, want.Name)
		}
	}
}
