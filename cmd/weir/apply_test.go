package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/test/rig"
)

// A folder of flows is brought to a cluster: what does not run starts, what changed goes on with its
// state. One that would lose some, has a mistake or does not start keeps no other back. A dry run changes nothing.
func TestApply(t *testing.T) {
	t.Parallel()
	c := startRig(t, node.Options{CheckpointInterval: 200 * time.Millisecond})
	dir, out := t.TempDir(), t.TempDir()
	write := func(name, text string) {
		text = strings.NewReplacer("IN", t.TempDir(), "OUT", out).Replace(text)
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	const flow = "flow: NAME\nparameters: {least: 1}\nsource: {files: {path: IN, watch: 1s, fields: {n: long, at: timestamp}, time: at}}\nsteps:\n  - where: n > :least\n  - dedupe: {by: KEY, within: 1h}\n    name: once\nsink: {files: {path: OUT}}\n"
	write("a.yaml", strings.NewReplacer("NAME", "a", "KEY", "n").Replace(flow))
	write("b.yml", strings.NewReplacer("NAME", "b", "KEY", "n").Replace(flow))
	write("other.yaml", "services: {}\n")
	for _, tt := range []struct {
		name, file, text string // what is written before
		args             []string
		want             []string // what is done with a and b
		fails            string
	}{
		{"a dry run", "", "", []string{"--dry-run"}, []string{"start", "start"}, ""},
		{"the first", "", "", nil, []string{"start", "start"}, ""},
		{"the same", "", "", nil, []string{"nothing", "nothing"}, ""},
		{"another parameter", "", "", []string{"--", "least=2"}, []string{"upgrade", "upgrade"}, ""},
		{"without the parameter", "", "", nil, []string{"nothing", "nothing"}, ""},
		{"the file's again", "", "", []string{"--forget", "least"}, []string{"upgrade", "upgrade"}, ""},
		{"a change", "a.yaml", strings.NewReplacer("NAME", "a", "KEY", "n", "n >", "n >=").Replace(flow), nil, []string{"upgrade", "nothing"}, ""},
		{"a loss beside a change", "b.yml", strings.NewReplacer("NAME", "b", "KEY", "[n, at]").Replace(flow), []string{"--", "least=3"}, []string{"upgrade", "refused"}, "1 of 2 flows"},
		{"a mistake beside a change", "b.yml", "flow: b\nsorce: {}\n", []string{"--forget", "least"}, []string{"upgrade", "refused"}, "1 of 2 flows"},
		{"one that does not start", "b.yml", strings.NewReplacer("NAME", "c", "KEY", "n", "watch: 1s, ", "").Replace(flow), []string{"--", "least=4"}, []string{"upgrade", "failed"}, "1 of 2 flows"},
		{"a flow behind it", "z.yml", strings.NewReplacer("NAME", "z", "KEY", "n").Replace(flow), nil, []string{"nothing", "failed", "start"}, "1 of 3 flows"},
		{"two of one name", "b.yml", strings.NewReplacer("NAME", "a", "KEY", "n").Replace(flow), []string{"--", "least=5"}, []string{"refused", "refused", "upgrade"}, "2 of 3 flows"},
	} {
		if tt.file != "" {
			write(tt.file, tt.text)
		}
		args := append([]string{"apply", dir, "--job-manager", c.url}, tt.args...)
		said, _, err := weir(t, args...)
		if (err == nil) != (tt.fails == "") || err != nil && !strings.Contains(err.Error(), tt.fails) {
			t.Fatalf("%s: %v", tt.name, err)
		}
		lines := slices.DeleteFunc(strings.Split(said, "\n"), func(line string) bool { return strings.HasPrefix(line, " ") }) // more mistakes of a file
		for i, want := range tt.want {
			if len(lines) < 3 || !strings.Contains(lines[i+1], "  "+want+"  ") {
				t.Errorf("%s: got\n%s\nwant %v", tt.name, said, tt.want)
				break
			}
		}
	}
	renamed := t.TempDir()
	text := strings.Replace(rig.ReadFile(t, filepath.Join(dir, "a.yaml")), "flow: a", "flow: renamed", 1)
	rig.WriteFile(t, filepath.Join(renamed, "a.yaml"), text)
	if said, _, err := weir(t, "apply", renamed, "--job-manager", c.url); err == nil || !strings.Contains(said, "keep the name a") {
		t.Errorf("a renamed flow would write its rows again: %v\n%s", err, said)
	}
	if said, note, err := weir(t, "check", dir); err != nil || strings.Count(said, " is valid\n") != 3 || note != "skipped: "+filepath.Join(dir, "other.yaml")+" is not a flow: it has no key flow: NAME\n" {
		t.Errorf("%v\n%s%s", err, said, note)
	}
	if said, _, err := weir(t, "explain", dir, "--plan"); err != nil || strings.Count(said, "source: Scan ") != 3 {
		t.Errorf("explain --plan: %v\n%s", err, said)
	}
	if said, _, err := weir(t, "explain", dir); err != nil || strings.Count(said, "Each record counts exactly once") != 3 {
		t.Errorf("%v\n%s", err, said)
	}
	if said, _, err := weir(t, "explain", filepath.Join(dir, "a.yaml")); err != nil || !strings.Contains(said, "Each record counts exactly once, also after a failure.") || !strings.Contains(said, "dedupe  sink") {
		t.Errorf("%v\n%s", err, said)
	}
}
