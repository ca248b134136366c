package node

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/testenv"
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

var restartsSoon = fsm.Options{Checkpoint: checkpoint.Options{Interval: 100 * time.Millisecond}, Restart: fsm.Restart{Strategy: fsm.FixedDelay, Delay: 20 * time.Millisecond}}

// withProcesses starts a job manager, and returns what adds a task manager that runs the job in a process of its own.
func withProcesses(t *testing.T, name string, job Build) (c *Cluster, join func(name string, slots int) (kill func())) {
	t.Helper()
	c, err := Start(t.Context(), Options{
		Dir: t.TempDir(), Log: testLog(t), Slots: -1, TaskManagers: "127.0.0.1:0", Jobs: map[string]Build{name: job},
		StayPut: true, // a spare task manager stays idle until another is lost, however long that takes
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	self := workerCommand("WEIR_TEST_JOB=" + name)
	return c, func(name string, slots int) func() {
		_, before := c.Members()
		kill := taskManagerWith(t, c, TaskManagerOptions{Name: name, Slots: slots, Jobs: c.opts.Jobs, command: self})
		testenv.Eventually(t, name, func() bool { _, all := c.Members(); return len(all) > len(before) })
		return kill
	}
}

// Of a job without an exchange only those subtasks restart whose process is killed or whose task manager is lost: where they
// ran, on a task manager that was idle, and beside those of one that runs on. No row is lost or doubled.
func TestLostSubtasksRestartAlone(t *testing.T) {
	testenv.QuickPart(t, "race", "random")
	out := t.TempDir()
	c, join := withProcesses(t, "copy", copyJob)
	join("a", 4)
	killB := join("b", 4)
	id, err := c.Run(t.Context(), RunRequest{Pack: "copy", Params: map[string]string{"out": out}, Parallelism: 4, Options: restartsSoon})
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
	testenv.Eventually(t, "rows of all splits", func() bool { w := writers(); return !slices.ContainsFunc(w[:], func(p []int) bool { return p == nil }) })
	tasks := c.Jobs.SubtasksOf
	testenv.Eventually(t, "reports", func() bool { return len(tasks(id)) == 12 })
	var ofB int // a split that b reads
	for _, s := range tasks(id) {
		if strings.HasPrefix(s.Node, "b.") {
			ofB = slices.IndexFunc([]int{0, 1, 2, 3}, func(k int) bool { return spi.OwnsSplit("gen", k, s.Subtask.Index, 4) })
		}
	}
	goesOn := func(what string, processes int) {
		testenv.Eventually(t, what, func() bool { return len(writers()[ofB]) == processes })
	}
	if err := syscall.Kill(writers()[ofB][0], syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	goesOn("another process", 2)
	killC := join("c", 4)
	killB()
	goesOn("another task manager", 3)
	killC()
	goesOn("the one that is left", 4)
	testenv.Eventually(t, "its reports alone", func() bool {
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

// spanJob has a part with an exchange, whose lines are the counts of each user, and a part of one subtask. The lines of both name
// the process that wrote them.
func spanJob(g *stream.Graph) error {
	out := stream.Param(g, "out", "")
	events := stream.Read(g, "events", gen.Sequence(1<<40, func(i int64) event { return event{User: fmt.Sprint("u", i%50)} }, gen.Rate(4000)))
	byUser := stream.KeyBy(events, func(e event) string { return e.User })
	totals := stream.Actors(byUser, "sum", func() *counter { return new(counter) })
	text := stream.Map(totals, "text", func(t total) string { return fmt.Sprint(t.User, "-", t.N, ":", os.Getpid()) })
	stream.Write(text, "counts", files.Sink(filepath.Join(out, "wide"), "raw"))
	var next int64 // lives as long as the process: a row that is read again is out of turn
	rows := stream.Read(g, "numbers", gen.Sequence(1<<40, func(i int64) int64 { return i }, gen.Rate(200), gen.Splits(1))).Parallelism(1)
	stream.Write(stream.Map(rows, "turn", func(i int64) string {
		next++
		return fmt.Sprint(i == next-1, ":", os.Getpid())
	}).Parallelism(1), "turns", files.Sink(filepath.Join(out, "narrow"), "raw")).Parallelism(1)
	return nil
}

// A region whose rows pass between task managers restarts on all of them when one loses its process, or is lost. Its
// counts have no gap and none twice, and the other region, beside it in a process that lives, reads no row again.
func TestRegionOnSeveralNodesRestartsAlone(t *testing.T) {
	testenv.QuickPart(t, "race", "random")
	out := t.TempDir()
	c, join := withProcesses(t, "span", spanJob)
	kill := map[string]func(){"a": join("a", 2), "b": join("b", 2), "c": join("c", 2)}
	id, err := c.Run(t.Context(), RunRequest{Pack: "span", Params: map[string]string{"out": out}, Parallelism: 3, Options: restartsSoon})
	if err != nil {
		t.Fatal(err)
	}
	// said returns what the lines of a folder say, by the process that wrote them.
	said := func(folder string) map[string][]string {
		by := map[string][]string{}
		for _, line := range linesIn(t, filepath.Join(out, folder)) {
			text, pid, _ := strings.Cut(line, ":")
			by[pid] = append(by[pid], text)
		}
		return by
	}
	testenv.Eventually(t, "rows of three processes, and which is to live", func() bool {
		for _, s := range c.Jobs.SubtasksOf(id) {
			if s.Subtask.Chain == "numbers" {
				delete(kill, s.Node[:1])
			}
		}
		return len(kill) == 2 && len(said("wide")) == 3 && len(said("narrow")) == 1
	})
	for pid := range said("wide") {
		if n, _ := strconv.Atoi(pid); said("narrow")[pid] == nil {
			if err := syscall.Kill(n, syscall.SIGKILL); err != nil {
				t.Fatal(err)
			}
			break
		}
	}
	testenv.Eventually(t, "rows of another process", func() bool { return len(said("wide")) == 4 })
	killD := join("d", 1)
	kill[slices.Sorted(maps.Keys(kill))[0]]()
	testenv.Eventually(t, "rows of another task manager", func() bool { return len(said("wide")) == 5 })
	killD() // one that has a part of the region takes more
	testenv.Eventually(t, "the third restart", func() bool { return c.Jobs.Jobs()[0].Restarts == 3 })
	before := len(linesIn(t, filepath.Join(out, "wide")))
	testenv.Eventually(t, "rows of those that are left", func() bool { return len(linesIn(t, filepath.Join(out, "wide"))) > before+2000 })
	if _, err := c.Jobs.Stop(t.Context(), id, false); err != nil {
		t.Fatal(err)
	}

	if info := c.Jobs.Jobs()[0]; info.Attempt != 1 || info.Restarts != 3 {
		t.Errorf("attempt %d after %d restarts: %s", info.Attempt, info.Restarts, info.Reason)
	}
	if turns := slices.Collect(maps.Values(said("narrow"))); len(turns) != 1 || slices.Contains(turns[0], "false") {
		t.Errorf("the other region ran in %d processes, or read rows again", len(turns))
	}
	got, rows := slices.Concat(slices.Collect(maps.Values(said("wide")))...), map[string]int{}
	var want []string
	for _, line := range got {
		user, _, _ := strings.Cut(line, "-")
		rows[user]++
		want = append(want, fmt.Sprint(user, "-", rows[user]))
	}
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		t.Errorf("of %d counts some are missing or doubled", len(got))
	}
}
