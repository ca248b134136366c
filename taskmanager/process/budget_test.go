package process

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/testenv"
)

// One budget is divided over the keyed subtasks that run, in whatever process, and
// each process hears its share when it changes.
func TestBudgetIsDivided(t *testing.T) {
	dir := t.TempDir()
	told := filepath.Join(dir, "told")
	exe := filepath.Join(dir, "worker") // keeps what it is told
	if err := os.WriteFile(exe, []byte("#!/bin/sh\ncat <&3 >"+told+"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	got := &agent{heard: heard{make(chan control.Message, 9)}}
	w := newWorkers(t, dir, got, got, func(pack string) (command []string, err error) {
		if pack != "" {
			command = []string{pack}
		}
		return command, nil
	})
	defer w.Close()
	deploy := func(job dataflow.JobID, keyed int, pack string) {
		plan := dataflow.Plan{KeyGroups: 8, Chains: []dataflow.Chain{{ID: "in", Parallelism: 1}, {ID: "count", Parallelism: keyed, Keyed: true}}}
		w.Send(control.Deploy{To: control.To{Job: job, Attempt: 1}, Pack: pack, Plan: plan, Subtasks: plan.Subtasks()})
	}
	heard := 0 // bytes of what it was told
	hears := func(budget string) {
		t.Helper()
		want := `{"state_budget":` + budget + "}\n"
		testenv.Within(t, testenv.Patience, "the budget", func() error {
			b, _ := os.ReadFile(told)
			i := strings.Index(string(b[heard:]), want)
			if i < 0 {
				return fmt.Errorf("the worker was told %q, then not %q", b, want)
			}
			heard += i + len(want)
			return nil
		})
	}
	ours := func(want int64) {
		t.Helper()
		w.mu.Lock()
		defer w.mu.Unlock()
		if got.share != want {
			t.Errorf("this process has %d bytes, want %d", got.share, want)
		}
	}
	deploy("static", 2, exe)
	hears("1200")
	ours(0)
	deploy("linked", 4, "")
	if d := (<-got.got).(control.Deploy); d.Job != "linked" {
		t.Fatalf("got %v first", d.To)
	}
	hears("400")
	ours(800)
	w.Up().Send(control.Stopped{To: control.To{Job: "linked", Attempt: 1}})
	hears("1200")
	ours(0)
}

// A line of a worker's input is a budget or a message.
func TestBudgetOf(t *testing.T) {
	if b, ok := budgetOf([]byte(`{"state_budget":7}`)); b != 7 || !ok {
		t.Errorf("budgetOf = %d, %v", b, ok)
	}
	line, err := control.Encode(control.Start{To: control.To{Job: "j", Attempt: 1}})
	if err != nil {
		t.Fatal(err)
	}
	if _, ok := budgetOf(line); ok {
		t.Errorf("%s is taken for a budget", line)
	}
}
