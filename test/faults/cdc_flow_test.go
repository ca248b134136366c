package faults

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/test/rig"
)

// A flow is a weir dev process that mirrors the tables of one database.
type flow struct {
	t       *testing.T
	program string
	dir     string
	args    []string
	process *rig.Process  // nil while weir is down
	printed func() string // by the newest process
}

func newFlow(t *testing.T, program, name string, db database) *flow {
	text := fmt.Sprintf("flow: %s\nsource: %s\nsink: {delta: {table: \"bronze.{table}\"}}\n", name, db.source())
	return flowOf(t, program, text, 1, db)
}

// flowOf is newFlow for any flow.
func flowOf(t *testing.T, program, text string, parallelism int, db database) *flow {
	f := &flow{t: t, program: program, dir: t.TempDir(), printed: func() string { return "" }}
	file := rig.WriteFile(t, filepath.Join(f.dir, "flow.yaml"), text)
	f.args = []string{"dev", file, "--dir", filepath.Join(f.dir, "data"), "--listen", "", "-p", strconv.Itoa(parallelism), "--checkpoint-interval", "300ms"}
	for _, setting := range db.settings() {
		f.args = append(f.args, "--set", setting)
	}
	return f
}

// start starts weir unless it is running.
func (f *flow) start() {
	if f.process != nil {
		return
	}
	f.process = rig.Start(f.t, rig.InGroup(exec.Command(f.program, f.args...)))
	f.printed = f.process.Output
}

// kill sends SIGKILL to weir and its children.
func (f *flow) kill() {
	if f.process == nil {
		return
	}
	f.process.Kill()
	f.process = nil
}

func (f *flow) tablePath(table string) string {
	return filepath.Join(f.dir, "data", "lake", "bronze", table)
}

func (f *flow) file(name string) string {
	text, err := os.ReadFile(filepath.Join(f.dir, name))
	if err != nil && !os.IsNotExist(err) {
		f.t.Fatal(err)
	}
	return string(text)
}

var stopLine = regexp.MustCompile(`msg="attempt failed" .* reason=(".*") stop=true`)

// stopReason returns why the flow has stopped, or "". A failed attempt that is retried is no stop.
func (f *flow) stopReason() string {
	m := stopLine.FindStringSubmatch(f.file("data/weir.log"))
	if m == nil {
		return ""
	}
	reason, err := strconv.Unquote(m[1])
	if err != nil {
		f.t.Fatalf("%s: %v", m[0], err)
	}
	return reason
}

// diagnostics returns the last lines that weir printed and logged.
func (f *flow) diagnostics() string {
	last := func(text string, n int) string {
		lines := slices.DeleteFunc(strings.Split(text, "\n"), func(line string) bool {
			return strings.Contains(line, "checkpoint complete")
		})
		return strings.Join(lines[max(0, len(lines)-n):], "\n")
	}
	return last(f.printed(), 4) + last(f.file("data/weir.log"), 25)
}
