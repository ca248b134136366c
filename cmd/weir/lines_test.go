package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A line that did not match waits as it was, and goes on when the flow knows how to read it.
func TestLinesArePutBack(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file, out := filepath.Join(dir, "lines.yaml"), filepath.Join(dir, "out")
	write := func(match string) {
		text := fmt.Sprintf(`flow: lines
source: {exec: {command: [printf, 'a 1\nb two\n'], match: '%s'}}
sink: {files: %q}
errors: {files: %q}
`, match, out, filepath.Join(dir, "refused"))
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(`(?P<sku>\w+) (?P<n>\d+)`)
	c := startRig(t, frequentCheckpoints)
	c.finish(file)
	if said := c.output("errors", "list", file, "-o", "json"); !strings.Contains(said, `"b two"`) {
		t.Errorf("refused: %s", said)
	}
	write(`(?P<sku>\w+) (?P<n>\w+)`)
	if said := c.output("errors", "replay", file); said != "replayed: 1, pending: 0\n" {
		t.Error(said)
	}
	got := linesIn(t, out)
	if slices.Sort(got); strings.Join(got, " ") != `{"n":"1","sku":"a"} {"n":"two","sku":"b"}` {
		t.Errorf("got %q", got)
	}
}
