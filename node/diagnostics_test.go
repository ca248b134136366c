package node

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream"
)

// talkingJob prints in every way, on each of two subtasks, until it is stopped.
func talkingJob(g *stream.Graph) error {
	password := stream.Param(g, "password", "")
	return counts(stream.Read(g, "events", gen.Sequence(1<<40, func(i int64) event {
		fmt.Println("printed with", password, "by", os.Getpid())
		log.Print("by log")
		slog.Warn("by slog")
		return event{User: "a"}
	}, gen.Rate(20), gen.Splits(2))))
}

// logOf returns the whole log of the only job of a cluster.
func logOf(ctx context.Context, t *testing.T, c *Cluster, node string) (text string, warnings []string) {
	t.Helper()
	page, warnings, err := c.Diagnostics.JobLog(ctx, c.Jobs.Jobs()[0], joblog.Query{Tail: -1, Node: node})
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(page.Lines, ""), warnings
}

// The log of a job has the output of the workers on all nodes, and keeps it when a worker crashes, a node is lost, the
// job ends and another job manager takes over. Each worker can be profiled.
func TestLogsAndProfilesOfWorkers(t *testing.T) {
	testenv.Part(t, "faults")
	t.Setenv("WEIR_TEST_JOB", "talking")
	t.Setenv("SHOP_PASSWORD", "hunter2hunter2")
	opts := Options{Dir: t.TempDir(), Log: testLog(t), Slots: -1, TaskManagers: "127.0.0.1:0", Jobs: map[string]Build{"talking": talkingJob}}
	c, err := Start(t.Context(), opts)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { c.Close() }()
	c.opts.Log = opts.Log // task managers have no share in the job manager's recorder
	var kills []func()
	for _, name := range []string{"a", "b"} {
		kills = append(kills, taskManagerWith(t, c, TaskManagerOptions{Name: name, Slots: 1, Jobs: opts.Jobs, command: func(string) ([]string, error) {
			self, err := os.Executable()
			return []string{self}, err
		}}))
	}
	id, err := c.Run(t.Context(), RunRequest{Pack: "talking", Parallelism: 2, Params: map[string]string{"password": "env:SHOP_PASSWORD"}})
	if err != nil {
		t.Fatal(err)
	}
	await := func(pattern string) (match []string) {
		t.Helper()
		testenv.Eventually(t, pattern, func() bool {
			text, _ := logOf(t.Context(), t, c, "")
			match = regexp.MustCompile(pattern).FindStringSubmatch(text)
			return match != nil
		})
		return match
	}
	await(`node=a attempt=1 source=worker msg=".* by log"`)
	await(`node=b attempt=1 source=worker msg=".* WARN by slog"`)
	testenv.Eventually(t, "the job to run", func() bool { i := c.Jobs.Jobs()[0]; return i.Phase == fsm.Running && len(i.Shares) == 2 })
	got, err := c.Diagnostics.Profile(t.Context(), c.Jobs.Jobs()[0], api.ProfileRequest{Kinds: control.ProfileKinds(), Duration: 50 * time.Millisecond})
	nodes := got.Nodes
	if err != nil || len(nodes) != 2 {
		t.Fatalf("%d nodes were profiled: %v", len(nodes), err)
	}
	for _, n := range nodes {
		if n.Error != "" || n.Shared || len(n.Profiles) != 3 {
			t.Errorf("node %s has %d profiles, shared: %v, error %q", n.Node, len(n.Profiles), n.Shared, n.Error)
		}
	}

	var pid int
	if _, err := fmt.Sscan(await(`node=a attempt=1 source=worker msg="printed with env:SHOP_PASSWORD by (\d+)"`)[1], &pid); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(pid, syscall.SIGABRT); err != nil {
		t.Fatal(err)
	}
	const stack = `node=a attempt=1 source=worker msg="goroutine \d+ `
	await(stack)
	await(`node=a attempt=2 source=worker msg="printed`)
	if err := c.Jobs.Cancel(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	for _, kill := range kills {
		kill()
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	if c, err = Start(t.Context(), opts); err != nil {
		t.Fatal(err)
	}
	await(stack)
	await(`node=jobmanager/\S+ attempt=1 `)
	if text, _ := logOf(t.Context(), t, c, "b"); text == "" || strings.Contains(text, "node=a") || strings.Contains(text, "hunter2") {
		t.Errorf("the log of b is %s", text)
	}
}

// A task manager answers for the jobs that run in its own process. Package diagnostics tests those that do not answer.
func TestTaskManagerIsAsked(t *testing.T) {
	t.Parallel()
	jobs := map[string]Build{"count": steadyJob(1 << 40)}
	opts := Options{Dir: t.TempDir(), Log: testLog(t), Slots: -1, TaskManagers: "127.0.0.1:0", Jobs: jobs}
	c, err := Start(t.Context(), opts)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	taskManagerWith(t, c, TaskManagerOptions{Name: "a", Slots: 1, Jobs: jobs})
	if _, err := c.Run(t.Context(), RunRequest{Pack: "count"}); err != nil {
		t.Fatal(err)
	}
	var info jobmanager.Info
	testenv.Eventually(t, "the job to run", func() bool { info = c.Jobs.Jobs()[0]; return len(info.Shares) == 1 })
	got, err := c.Diagnostics.Profile(t.Context(), info, api.ProfileRequest{Kinds: []string{"goroutine"}})
	if nodes := got.Nodes; err != nil || len(nodes) != 1 || !nodes[0].Shared || len(nodes[0].Profiles) != 1 {
		t.Errorf("got %d nodes with the errors %v, and %v", len(nodes), got.Err(), err)
	}
}
