package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/test/rig"
)

// Dry runs change nothing, and a mark stops the process of its task and lets the next task run.
func TestMarkAndDryRuns(t *testing.T) {
	t.Parallel()
	c, dir := startGuarded(t, node.Options{}), t.TempDir()
	const text = "dag: d\nschedule: {cron: '@daily', start: 2100-01-01}\ntasks:\n  a: {shell: 'echo $$ > %s/pid; exec sleep 600', retries: 3}\n  b: {shell: 'true', after: a}\n"
	rig.Check(t, os.WriteFile(filepath.Join(dir, "d.yaml"), fmt.Appendf(nil, text, dir), 0o600))
	says := func(command, want string) {
		t.Helper()
		if got := c.ok(strings.Fields(command)...); !strings.Contains(got, want) {
			t.Fatalf("weir %s: %s\nwant %q", command, got, want)
		}
	}
	c.ok("dag", "submit", filepath.Join(dir, "d.yaml"))
	says("dag backfill d --from 2024-01-01 --to 2024-01-07 --dry-run", "would run 7 of 7 intervals")
	c.ok("dag", "run", "d")
	pid := 0
	c.eventually("the process", func() bool {
		b, _ := os.ReadFile(filepath.Join(dir, "pid"))
		pid, _ = strconv.Atoi(strings.TrimSpace(string(b)))
		return pid != 0
	})
	c.refuses("want success or failed", "dag", "mark", "d", "last", "skipped")
	c.refuses(`no task "x"`, "dag", "mark", "d", "last", "failed", "x", "--dry-run")
	says("dag mark d last success a --dry-run", "these tasks would change: a, b")
	says("dag mark d last failed a "+c.as(token.Operator), "these tasks changed: a, b")
	c.eventually("the end of the process", func() bool { return syscall.Kill(pid, 0) != nil })
	says("dag clear d last --dry-run", "these tasks would run again: a, b")
	says("dag runs d last", "marked as failed by operator")
	says("dag mark d last success a", "these tasks changed: a, b")
	c.eventually("the run", func() bool { return strings.Contains(c.ok("dag", "runs", "d"), "2 success") })
	if runs := c.ok("dag", "runs", "d"); strings.Contains(runs, "backfill") {
		t.Errorf("the dry run has started runs:\n%s", runs)
	}
}
