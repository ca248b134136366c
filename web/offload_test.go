package web

import (
	"context"
	"path/filepath"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/node/offload"
	"github.com/weirstream/weir/web/sqlproc"
)

// newOffloadingConsole is newConsole with a task manager that has a program. The leader's own streaming queries fail.
func newOffloadingConsole(t *testing.T, o node.Options, program offload.Program, command ...string) *console {
	o.TaskManagers, o.Slots = "127.0.0.1:0", -1
	c := newConsole(t, o, func(o *Options) { o.Isolated = []string{"/bin/false"} })
	tm := node.TaskManagerOptions{Name: "a", Dir: t.TempDir()}
	tm.JobManager, _ = c.Members()
	tm.Queries = map[offload.Program]offload.Command{program: func() ([]string, error) { return command, nil }}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- node.RunTaskManager(ctx, tm) }()
	t.Cleanup(func() {
		stop()
		noError(t, <-done)
	})
	testenv.Eventually(t, "the task manager", func() bool { return len(c.Offload.Members()) == 1 })
	return c
}

// onBothNodes runs a test of SQL statements twice: only the leader has weir-sql, and only a task manager has it.
func onBothNodes(t *testing.T, test func(*testing.T, *console)) {
	program := testenv.WeirSQL(t)
	t.Run("leader", func(t *testing.T) {
		t.Setenv("PATH", filepath.Dir(program))
		test(t, newConsole(t, node.Options{}))
	})
	t.Run("task manager", func(t *testing.T) {
		t.Setenv("PATH", t.TempDir())
		test(t, newOffloadingConsole(t, node.Options{}, offload.Statement, program, sqlproc.Flag))
	})
}
