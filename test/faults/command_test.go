package faults

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// What a command printed is read once while weir is killed, and the command, which ended well, does not run again.
func TestCommandIsKilled(t *testing.T) {
	testenv.Part(t, "faults")
	w := newWorld(t, 1)
	w.flags = []string{"-p", "1"}
	out, runs, flow := filepath.Join(w.dir, "out"), filepath.Join(w.dir, "runs"), filepath.Join(w.dir, "printed.yaml")
	const all, kills = 10_000, 3
	command := fmt.Sprintf(`seq -f '{"n":%%.0f}' 0 %d; echo ran >>%s`, all-1, runs)
	text := fmt.Sprintf("flow: printed\nsource: {exec: {command: [sh, -c, %q], format: json, fields: {n: long}}}\nsteps: [{limit: {rows: %d}, name: slowly}, {select: {n: n}}]\nsink: {files: {path: %q}}\n", command, all/10, out)
	if err := os.WriteFile(flow, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	r := w.startWith([]string{flow})
	r.until("the command has ended", func() bool { _, err := os.Stat(runs); return err == nil })
	for range kills {
		before := len(posted(t, out))
		r.until("more has come", func() bool { return len(posted(t, out)) > before })
		r.Kill()
		r = w.startWith([]string{flow})
	}
	r.until("all is there", func() bool { return len(posted(t, out)) >= all })
	got := posted(t, out)
	if bad := notOnce(all, got, nil); bad != "" {
		t.Error(bad)
	}
	if notOnce(all, got[1:], nil) == "" || notOnce(all, got, got[:1]) == "" {
		t.Error("the judge does not see what is missing or twice")
	}
	if ran, err := os.ReadFile(runs); string(ran) != "ran\n" {
		t.Errorf("it ran %q, %v", ran, err)
	}
	t.Logf("%d lines were printed, %d came, weir was killed %d times", all, len(got), kills)
}
