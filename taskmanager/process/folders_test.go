package process

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// What a worker leaves is there for the next one of its job, also for a process that finds
// it, until that one has linked it or no attempt follows. What a live one has stays.
func TestFolders(t *testing.T) {
	dir := t.TempDir()
	find := func() *folders {
		f, err := findFolders(dir, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(f.close)
		return f
	}
	f := find()
	begin := func(job dataflow.JobID, name, former string) string {
		t.Helper()
		path, got := f.allocate(job, name)
		for i := range got {
			got[i] = filepath.Base(got[i])
		}
		if s := strings.Join(got, " "); s != former {
			t.Errorf("%s may link from %q, want %q", name, s, former)
		}
		if err := os.MkdirAll(path, 0o755); err != nil {
			t.Fatal(err)
		}
		return path
	}
	there := func(when, want string) {
		t.Helper()
		names, err := filepath.Glob(filepath.Join(dir, "*"))
		if err != nil {
			t.Fatal(err)
		}
		for i := range names {
			names[i] = filepath.Base(names[i])
		}
		slices.Sort(names)
		if s := strings.Join(names, " "); s != want {
			t.Errorf("%s there are %q, want %q", when, s, want)
		}
	}
	first := begin("a-1", "a-1-1", "")
	other := begin("a-2", "a-2-1", "")
	f.release(first, false)
	there("after the first worker", "a-1-1 a-2-1")
	second := begin("a-1", "a-1-2", "a-1-1")
	f.markLinked("a-1", second)
	there("when the second runs", "a-1-2 a-2-1")
	third := begin("a-1", "a-1-3", "a-1-2")
	f.markLinked("a-1", third)
	there("when the third runs beside it", "a-1-2 a-1-3 a-2-1")
	f.release(second, false)
	there("after the second", "a-1-3 a-2-1")
	f.release(begin("a-1", "a-1-4", "a-1-3"), true)
	there("after one that was prepared in vain", "a-1-3 a-2-1")
	f.discardJob("a-1")
	there("when the job is over and its worker is not", "a-1-3 a-2-1")
	f.release(third, false)
	f.release(other, false)
	there("after all", "a-2-1")
	f.close()
	f = find()
	begin("a-2", "a-2-2", "a-2-1")
	f.discardJob("a-2")
	there("when a job is over that ran before this process", "a-2-2")
}

// A worker whose disk is full leaves nothing there: its job goes on elsewhere.
func TestUnfitLeavesNothing(t *testing.T) {
	for _, unfit := range []bool{false, true} {
		dir, to := t.TempDir(), control.To{Job: "j", Attempt: 1}
		failed, err := control.Encode(control.Failed{To: to, Reason: "no space left", Unfit: unfit})
		if err != nil {
			t.Fatal(err)
		}
		exe := filepath.Join(dir, "worker")
		script := fmt.Sprintf("#!/bin/sh\nmkdir -p '%s'\nprintf '%%s\\n' '%s' >&4\ncat <&3 >/dev/null\n", filepath.Join(dir, "workers", "j-1.1"), failed)
		if err := os.WriteFile(exe, []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
		up := heard{make(chan control.Message, 9)}
		w := newWorkers(t, dir, &agent{heard: up}, up, func(string) ([]string, error) { return []string{exe}, nil })
		w.Send(control.Deploy{To: to})
		if f, ok := (<-up.got).(control.Failed); !ok || f.Unfit != unfit {
			t.Errorf("got %#v, want Failed", f)
		}
		w.Close()
		if _, err := os.Stat(filepath.Join(dir, "workers", "j-1.1")); (err != nil) != unfit {
			t.Errorf("unfit %v: its folder: %v", unfit, err)
		}
	}
}

// What a process left stands aside for the next one, and for no other.
func TestSetAside(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "state")
	for life := range 3 {
		former, stop, err := SetAside(dir)
		if err != nil {
			t.Fatal(err)
		}
		stop()
		if _, err := os.Stat(dir); err == nil {
			t.Errorf("life %d: there is no room in %s", life, dir)
		}
		names, _ := os.ReadDir(former) // none the first time
		if len(names) != min(life, 1) || life > 0 && names[0].Name() != fmt.Sprint(life-1) {
			t.Errorf("life %d finds %v", life, names)
		}
		if err := os.MkdirAll(filepath.Join(dir, fmt.Sprint(life)), 0o755); err != nil {
			t.Fatal(err)
		}
	}
}
