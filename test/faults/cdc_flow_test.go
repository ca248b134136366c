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
	"syscall"
	"testing"
)

// A flow is a weir dev process that mirrors the tables of one database.
type flow struct {
	t       *testing.T
	program string
	dir     string
	args    []string
	process *exec.Cmd // nil while weir is down
}

func newFlow(t *testing.T, program, name string, db database) *flow {
	text := fmt.Sprintf("flow: %s\nsource: %s\nsink: {delta: {table: \"bronze.{table}\"}}\n", name, db.source())
	return flowOf(t, program, text, 1, db)
}

// flowOf is newFlow for any flow.
func flowOf(t *testing.T, program, text string, parallelism int, db database) *flow {
	f := &flow{t: t, program: program, dir: t.TempDir()}
	file := filepath.Join(f.dir, "flow.yaml")
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	f.args = []string{"dev", file, "--dir", filepath.Join(f.dir, "data"), "--listen", "", "-p", strconv.Itoa(parallelism), "--checkpoint-interval", "300ms"}
	for _, setting := range db.settings() {
		f.args = append(f.args, "--set", setting)
	}
	t.Cleanup(f.kill)
	return f
}

// start starts weir unless it is running.
func (f *flow) start() {
	if f.process != nil {
		return
	}
	out, err := os.Create(filepath.Join(f.dir, "output"))
	if err != nil {
		f.t.Fatal(err)
	}
	defer out.Close()
	cmd := exec.Command(f.program, f.args...)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = out, out, &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		f.t.Fatal(err)
	}
	f.process = cmd
}

// kill sends SIGKILL to weir and its children.
func (f *flow) kill() {
	if f.process == nil {
		return
	}
	if err := syscall.Kill(-f.process.Process.Pid, syscall.SIGKILL); err != nil {
		f.t.Errorf("kill weir: %v", err)
	}
	_ = f.process.Wait() // it reports the signal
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
	last := func(name string, n int) string {
		lines := slices.DeleteFunc(strings.Split(f.file(name), "\n"), func(line string) bool {
			return strings.Contains(line, "checkpoint complete")
		})
		return strings.Join(lines[max(0, len(lines)-n):], "\n")
	}
	return last("output", 4) + last("data/weir.log", 25)
}
