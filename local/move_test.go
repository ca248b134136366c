package local

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// copyJob has no exchange. Each line names the process that wrote it.
func copyJob(g *stream.Graph) error {
	line := func(e event) string { return fmt.Sprint(e.Price, ":", os.Getpid()) }
	stream.Write(stream.Map(someEvents(g, "events", 1<<40), "text", line), "lines", files.Sink(stream.Param(g, "out", ""), "raw"))
	return nil
}

// Of a job without an exchange only those subtasks restart whose process is killed or whose task manager is lost: where they
// ran, on a task manager that was idle, and beside those of one that runs on. No row is lost or doubled.
func TestLostSubtasksRestartAlone(t *testing.T) {
	t.Setenv("WEIR_TEST_JOB", "copy")
	out, self := t.TempDir(), func(string) ([]string, error) { exe, err := os.Executable(); return []string{exe}, err }
	c, err := Start(t.Context(), Options{Dir: t.TempDir(), Log: testLog(t), Slots: -1, TaskManagers: "127.0.0.1:0", Jobs: map[string]Build{"copy": copyJob}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}()
	join := func(name string) func() {
		_, before := c.Members()
		kill := taskManagerWith(t, c, TaskManagerOptions{Name: name, Slots: 4, Jobs: c.opts.Jobs, command: self})
		waitFor(t, name, func() bool { _, all := c.Members(); return len(all) > len(before) })
		return kill
	}
	join("a")
	killB := join("b")
	options := fsm.Options{Checkpoint: checkpoint.Options{Interval: 100 * time.Millisecond}, Restart: fsm.Restart{Strategy: fsm.FixedDelay, Delay: 20 * time.Millisecond}}
	id, err := c.Run(t.Context(), RunRequest{Pack: "copy", Params: map[string]string{"out": out}, Parallelism: 4, Options: options})
	if err != nil {
		t.Fatal(err)
	}
	// writers returns, for each split, the processes that have written its rows, in their order.
	writers := func() (pids [4][]int) {
		by := map[int]int{}
		for _, line := range linesIn(t, out) {
			row, pid, _ := strings.Cut(line, ":")
			n, _ := strconv.Atoi(row) // else it is doubled
			if by[n] != 0 {
				t.Fatalf("row %s is there twice", row)
			}
			by[n], _ = strconv.Atoi(pid)
		}
		for split := range pids {
			for n := split; by[n] != 0; n += len(pids) {
				pids[split] = slices.Compact(append(pids[split], by[n]))
				delete(by, n)
			}
		}
		if c.Jobs.Jobs()[0].Phase == fsm.Finished && len(by) > 0 {
			t.Errorf("%d rows lie behind some that are missing", len(by))
		}
		return pids
	}
	waitFor(t, "rows of all splits", func() bool { w := writers(); return !slices.ContainsFunc(w[:], func(p []int) bool { return p == nil }) })
	tasks := c.Jobs.SubtasksOf
	waitFor(t, "reports", func() bool { return len(tasks(id)) == 12 })
	var ofB int // a split that b reads
	for _, s := range tasks(id) {
		if strings.HasPrefix(s.Node, "b.") {
			ofB = slices.IndexFunc([]int{0, 1, 2, 3}, func(k int) bool { return spi.OwnsSplit("gen", k, s.Subtask.Index, 4) })
		}
	}
	goesOn := func(what string, processes int) {
		waitFor(t, what, func() bool { return len(writers()[ofB]) == processes })
	}
	if err := syscall.Kill(writers()[ofB][0], syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	goesOn("another process", 2)
	killC := join("c")
	killB()
	goesOn("another task manager", 3)
	killC()
	goesOn("the one that is left", 4)
	waitFor(t, "its reports alone", func() bool {
		return len(tasks(id)) == 12 && !slices.ContainsFunc(tasks(id), func(s jobmanager.SubtaskInfo) bool { return !strings.HasPrefix(s.Node, "a.") })
	})
	if _, err := c.Jobs.Stop(t.Context(), id, false); err != nil {
		t.Fatal(err)
	}
	all, info, stayed := writers(), c.Jobs.Jobs()[0], 0
	for _, pids := range all {
		if slices.Equal(pids, all[ofB][3:]) {
			stayed++
		}
	}
	if info.Attempt != 1 || info.Restarts != 3 || stayed != 2 {
		t.Errorf("attempt %d after %d restarts (%s); the splits were written by %v, want two by one process alone", info.Attempt, info.Restarts, info.Reason, all)
	}
}
