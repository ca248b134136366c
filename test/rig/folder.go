package rig

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
)

// A Folder is a working folder in which a test edits files and runs weir.
type Folder struct {
	testing.TB
	Dir     string
	Program string        // the weir to run; testenv.Weir
	Env     []string      // of commands; that of the test
	Timeout time.Duration // of a command that runs to its end; none
}

// NewFolder returns an empty folder whose commands get Environ and time out after testenv.Patience.
func NewFolder(t testing.TB) Folder {
	return Folder{TB: t, Dir: t.TempDir(), Env: Environ(), Timeout: testenv.Patience}
}

// Environ returns the test's environment without the user's settings for weir, and with more NAME=VALUE pairs.
func Environ(more ...string) []string {
	isSetting := func(pair string) bool { return strings.HasPrefix(pair, "WEIR_") }
	return append(slices.DeleteFunc(os.Environ(), isSetting), more...)
}

// Path returns the path of a file in the folder.
func (f Folder) Path(name string) string { return filepath.Join(f.Dir, name) }

// Write writes a file and returns its path.
func (f Folder) Write(name, text string) string {
	f.Helper()
	return WriteFile(f, f.Path(name), text)
}

// Edit replaces the first occurrence of a text, which the file must have.
func (f Folder) Edit(name, old, replacement string) {
	f.Helper()
	text := ReadFile(f, f.Path(name))
	if !strings.Contains(text, old) {
		f.Fatalf("%s has no %q", name, old)
	}
	f.Write(name, strings.Replace(text, old, replacement, 1))
}

// Command returns a command of weir that is killed when ctx ends.
func (f Folder) Command(ctx context.Context, args ...string) *exec.Cmd {
	f.Helper()
	if f.Program == "" {
		f.Program = testenv.Weir(f)
	}
	cmd := exec.CommandContext(ctx, f.Program, args...)
	cmd.Dir, cmd.Env = f.Dir, f.Env
	return cmd
}

// Try runs weir with a text as its standard input, and returns what Output does.
func (f Folder) Try(stdin string, args ...string) (string, error) {
	f.Helper()
	ctx, cancel := context.WithCancel(f.Context())
	defer cancel()
	cmd := f.Command(ctx, args...) // may build weir, which does not count towards the timeout
	if f.Timeout > 0 {
		defer time.AfterFunc(f.Timeout, cancel).Stop()
	}
	if stdin != "" {
		cmd.Stdin = strings.NewReader(stdin)
	}
	return Output(cmd)
}

// Weir runs a command that must succeed, and returns its standard output.
func (f Folder) Weir(args ...string) string {
	f.Helper()
	out, err := f.Try("", args...)
	Check(f, err)
	return out
}

// Refuses runs a command that must fail with an error that contains want.
func (f Folder) Refuses(want string, args ...string) {
	f.Helper()
	if _, err := f.Try("", args...); err == nil || !strings.Contains(err.Error(), want) {
		f.Fatalf("weir %v: got %v, want %s", args, err, want)
	}
}

// Start starts a server, such as weir dev, in a process group of its own.
func (f Folder) Start(args ...string) *Process {
	f.Helper()
	return Start(f, InGroup(f.Command(context.Background(), args...)))
}
