package packs

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/taskmanager/pack"
)

// A start removes packs that no job names and what was left half-done, nothing else.
func TestPrunePacks(t *testing.T) {
	named, other := strings.Repeat("a1", 32), strings.Repeat("b2", 32)
	host, gone := strings.Repeat("c3", 32), strings.Repeat("d4", 32) // executables of older weirs
	dir := t.TempDir()
	stay := []string{"packs/" + named + ".wj", "packs/mine.wj", "plugins/" + named + ".exe", "plugins/" + named + ".so", "plugins/notes",
		"plugins/" + named + ".host", "plugins/" + host + ".weir"}
	for _, name := range append([]string{"packs/" + other + ".wj", "packs/upload-123.wj", "packs/.pack-77", "plugins/" + other + ".so",
		"plugins/" + other + ".exe", "plugins/.code-5", "plugins/" + other + ".host", "plugins/" + gone + ".weir"}, stay...) {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(host), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		if err := PruneAtStart(dir, map[string]bool{named: true}); err != nil {
			t.Fatal(err)
		}
	}
	left, err := filepath.Glob(filepath.Join(dir, "*", "*"))
	if err != nil {
		t.Fatal(err)
	}
	for i := range left {
		left[i], _ = filepath.Rel(dir, left[i])
	}
	slices.Sort(stay)
	slices.Sort(left)
	if !slices.Equal(left, stay) {
		t.Errorf("left: %v\nwant %v", left, stay)
	}
	if err := PruneAtStart(t.TempDir(), nil); err != nil {
		t.Errorf("without folders: %v", err)
	}
}

// A node that runs removes a pack when two passes in a row did not need it, and an upload after a day.
func TestPruner(t *testing.T) {
	running, opened, unused := strings.Repeat("a1", 32), strings.Repeat("b2", 32), strings.Repeat("c3", 32)
	dir, now := t.TempDir(), time.Now()
	for _, name := range []string{running + ".wj", opened + ".wj", unused + ".wj", "upload-1.wj"} {
		if err := pack.WriteWhole(filepath.Join(dir, "packs", name), strings.NewReader(""), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var p pruner
	for i, step := range []struct {
		use   string
		after time.Duration
		want  string // the first letters of what is left
	}{{"", 0, "abcu"}, {opened, 0, "abu"}, {"", 0, "abu"}, {"", KeptFor + time.Hour, "a"}} {
		p.markUsed(step.use)
		if err := p.pass(dir, map[string]bool{running: true}, now.Add(step.after)); err != nil {
			t.Fatal(err)
		}
		left, err := os.ReadDir(filepath.Join(dir, "packs"))
		got := ""
		for _, e := range left {
			got += e.Name()[:1]
		}
		if err != nil || got != step.want {
			t.Errorf("pass %d leaves %s, want %s: %v", i+1, got, step.want, err)
		}
	}
}
