package faults

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
)

// Job managers that lead are killed while a DAG is due every two seconds: no interval is left
// out, and each task ran once, by its own count in a file outside.
func TestTasksOutliveLeaders(t *testing.T) {
	testenv.Part(t, "faults")
	kills := 2
	if os.Getenv("WEIR_FAULTS") == "full" {
		kills = 200
	}
	r := seeded(t)
	w := newWorld(t, 997)
	c := openCrew(w, 3, nil, 5*time.Second) // a starved machine elects within it: else task managers end what they run
	c.voting(3)
	count, file := filepath.Join(filepath.Dir(w.dir), "count"), filepath.Join(filepath.Dir(w.dir), "d.yaml")
	task := fmt.Sprintf(`shell: "echo $WEIR_RUN $WEIR_TASK >>%s; sleep 0.1"`, count)
	text := fmt.Sprintf("dag: d\nschedule: {every: 2s, catchup: true}\ntasks:\n  a: {%s}\n  b: {%s, after: a}\n  c: {%s, after: b}\n", task, task, task)
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	c.until("the DAG is taken", func() bool {
		_, err := c.weir("dag", "submit", file)
		return err == nil
	})
	type run struct {
		Run, Phase string
		End        time.Time `json:"interval_end"`
	}
	runs := func() []run {
		var all struct{ Runs []run }
		out, err := c.weir("dag", "runs", "d", "-o", "json")
		if err != nil || json.Unmarshal([]byte(out), &all) != nil {
			return nil
		}
		return all.Runs
	}
	ran := map[string]string{}
	note := func() (n int) { // before they are forgotten
		for _, x := range runs() {
			if ran[x.Run] = x.Phase; x.Phase == "success" {
				n++
			}
		}
		return len(ran)
	}
	for i := range kills {
		had := note()
		c.until("a run begins", func() bool { return note() > had })
		o := c.leader()
		t.Logf("kill %d: %s", i+1, o.name)
		o.Kill()
		if r.IntN(2) == 0 { // else it is back at once
			had = note()
			c.until("another one leads", func() bool { return note() > had })
		}
		c.startManager(o)
		c.voting(3)
	}
	if _, err := c.weir("dag", "pause", "d"); err != nil {
		t.Fatal(err)
	}
	c.until("all runs are over", func() bool {
		note()
		for _, phase := range ran {
			if phase == "running" {
				return false
			}
		}
		return len(ran) > 0
	})
	b, err := os.ReadFile(count)
	if err != nil {
		t.Fatal(err)
	}
	times := map[string]int{}
	for line := range strings.Lines(string(b)) {
		times[strings.TrimSpace(line)]++
	}
	first, last := time.Time{}, time.Time{}
	for id, phase := range ran {
		if phase != "success" {
			t.Errorf("run %s: %s", id, phase)
		}
		for _, name := range []string{"a", "b", "c"} {
			if n := times[id+" "+name]; n != 1 {
				t.Errorf("task %s of run %s ran %d times", name, id, n)
			}
		}
		at, err := time.Parse("2006-01-02T15:04:05Z", strings.Replace(id, "Z", ":00Z", strings.Count(id, ":")%2))
		if err != nil {
			t.Fatal(err)
		}
		if first.IsZero() || at.Before(first) {
			first = at
		}
		if at.After(last) {
			last = at
		}
	}
	if want := int(last.Sub(first)/(2*time.Second)) + 1; len(ran) != want || len(times) != 3*want {
		t.Errorf("%d runs and %d tasks between %v and %v, want %d and %d", len(ran), len(times), first, last, want, 3*want)
	}
	t.Logf("%d runs, %d kills", len(ran), kills)
	c.loseTask()
}

// loseTask kills the task manager that runs a task: nobody knows how far it came, so that it runs
// again only if it has retries.
func (c *crew) loseTask() {
	c.w.t.Helper()
	dir := filepath.Dir(c.w.dir)
	count, file := filepath.Join(dir, "lost"), filepath.Join(dir, "l.yaml")
	task := fmt.Sprintf(`shell: "echo $WEIR_TASK >>%s; test $WEIR_TRY = 2 || sleep 600"`, count)
	text := fmt.Sprintf("dag: l\ntasks:\n  once: {%s, priority: 1}\n  again: {%s, retries: 1, retry_delay: 1s}\n", task, task)
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		c.w.t.Fatal(err)
	}
	if _, err := c.weir("dag", "submit", file); err != nil {
		c.w.t.Fatal(err)
	}
	if _, err := c.weir("dag", "run", "l"); err != nil {
		c.w.t.Fatal(err)
	}
	var run struct {
		Phase string
		Tasks []struct{ Task, Phase, Node, Reason string }
	}
	look := func() bool {
		out, err := c.weir("dag", "runs", "l", "last", "-o", "json")
		return err == nil && json.Unmarshal([]byte(out), &run) == nil
	}
	began := func() string {
		b, err := os.ReadFile(count)
		if err != nil {
			return ""
		}
		return string(b)
	}
	c.until("both tasks run", func() bool { return look() && strings.Count(began(), "\n") == 2 })
	for _, x := range run.Tasks {
		name, _, _ := strings.Cut(x.Node, ".")
		if r := c.workers[name]; !r.Exited() {
			r.Kill()
		}
	}
	c.until("the run is over", func() bool { return look() && run.Phase != "running" })
	for _, x := range run.Tasks {
		want := map[string]int{"once": 1, "again": 2}[x.Task]
		if got := strings.Count(began(), x.Task+"\n"); got != want || (x.Phase == "success") != (want == 2) || want == 1 && !strings.Contains(x.Reason, "task manager is gone") {
			c.w.t.Errorf("task %s ran %d times and is %s: %s", x.Task, got, x.Phase, x.Reason)
		}
	}
}
