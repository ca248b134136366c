package external

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/imports/wasi_snapshot_preview1"
	"github.com/tetratelabs/wazero/sys"
)

// This file runs the script of a flow step as a WebAssembly (WASI) module inside this process, with wazero. To
// scriptClient the module looks like a child process, with standard input, output and error.
//
// The module is sandboxed. It gets the clock, random numbers, the environment variables that the step lists, and at
// most one read-only directory. It has no network, and its memory is limited.

// maxModulePages limits the memory of a module to 256 MiB, in pages of 64 KiB.
const maxModulePages = 256 << 20 / (64 << 10)

// A module is a WebAssembly program that can be started any number of times.
type module struct {
	name string
	code []byte
	dir  string // mounted read-only as /, unless it is empty
	env  map[string]string

	compiled func() wazero.CompilationCache // lets later starts skip the compilation
}

func newModule(name string, code []byte) *module {
	return &module{name: name, code: code, env: map[string]string{}, compiled: sync.OnceValue(wazero.NewCompilationCache)}
}

func (m *module) String() string { return m.name }

// start runs the module in a goroutine. Errors, including those of compiling it, are returned by the program's wait.
func (m *module) start(stderr io.Writer) (*program, error) {
	ctx, cancel := context.WithCancel(context.Background())
	stdin, in := io.Pipe()
	out, stdout := io.Pipe()
	ended := make(chan error, 1)
	kill := func() {
		cancel()
		stdin.CloseWithError(errEnded) // canceling does not interrupt a blocked read
	}
	go func() {
		err := m.run(ctx, stdin, stdout, stderr)
		kill()
		stdout.Close()
		ended <- err
	}()
	return &program{in: in, out: out, kill: kill, wait: func() error { return <-ended }}, nil
}

// run compiles the module and runs it until it exits or ctx is canceled.
func (m *module) run(ctx context.Context, stdin io.Reader, stdout, stderr io.Writer) (err error) {
	r := wazero.NewRuntimeWithConfig(ctx, wazero.NewRuntimeConfig().WithCompilationCache(m.compiled()).
		WithMemoryLimitPages(maxModulePages).WithCloseOnContextDone(true))
	defer func() { err = errors.Join(err, r.Close(context.Background())) }()
	if _, err := wasi_snapshot_preview1.Instantiate(ctx, r); err != nil {
		return err
	}
	// Compilation is not canceled. If the call times out meanwhile, its retry finds the result in the cache.
	code, err := r.CompileModule(context.Background(), m.code)
	if err != nil {
		return err
	}
	with := wazero.NewModuleConfig().WithArgs(m.name).WithStdin(stdin).WithStdout(stdout).WithStderr(stderr).
		WithSysWalltime().WithSysNanotime().WithSysNanosleep().WithRandSource(rand.Reader)
	for name, value := range m.env {
		with = with.WithEnv(name, value)
	}
	if m.dir != "" {
		if _, err := os.Stat(m.dir); err != nil {
			return err
		}
		with = with.WithFSConfig(wazero.NewFSConfig().WithReadOnlyDirMount(m.dir, "/"))
	}
	_, err = r.InstantiateModule(ctx, code, with) // returns when the module has exited
	if exit, ok := errors.AsType[*sys.ExitError](err); ok {
		if exit.ExitCode() == 0 {
			return nil
		}
		return fmt.Errorf("exit status %d", exit.ExitCode())
	}
	if err != nil { // a trap, whose stack trace is cut off
		why, _, _ := strings.Cut(err.Error(), "\n")
		return errors.New(why)
	}
	return nil
}
