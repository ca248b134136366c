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

// maxModulePages are the most that a module may have of memory, 64 KiB each.
const maxModulePages = 256 << 20 / (64 << 10)

// A module is a program of WebAssembly, which runs within this process. It sees nothing of the machine but what it
// is given.
type module struct {
	name string
	code []byte
	dir  string // which it can read, as /; "": none
	env  map[string]string

	compiled func() wazero.CompilationCache // so that only its first start takes long
}

func newModule(name string, code []byte) *module {
	return &module{name: name, code: code, env: map[string]string{}, compiled: sync.OnceValue(wazero.NewCompilationCache)}
}

func (m *module) String() string { return m.name }

// start lets the module begin. What is wrong with it shows when it ends.
func (m *module) start(stderr io.Writer) (*program, error) {
	ctx, cancel := context.WithCancel(context.Background())
	stdin, in := io.Pipe()
	out, stdout := io.Pipe()
	ended := make(chan error, 1)
	kill := func() {
		cancel()
		stdin.CloseWithError(errEnded) // it may be reading
	}
	go func() {
		err := m.run(ctx, stdin, stdout, stderr)
		kill()
		stdout.Close()
		ended <- err
	}()
	return &program{in: in, out: out, kill: kill, wait: func() error { return <-ended }}, nil
}

func (m *module) run(ctx context.Context, stdin io.Reader, stdout, stderr io.Writer) (err error) {
	r := wazero.NewRuntimeWithConfig(ctx, wazero.NewRuntimeConfig().WithCompilationCache(m.compiled()).WithMemoryLimitPages(maxModulePages).WithCloseOnContextDone(true))
	defer func() { err = errors.Join(err, r.Close(context.Background())) }()
	if _, err := wasi_snapshot_preview1.Instantiate(ctx, r); err != nil {
		return err
	}
	code, err := r.CompileModule(context.Background(), m.code) // if that takes too long, the next try has it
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
	_, err = r.InstantiateModule(ctx, code, with) // which runs it to its end
	if exit, ok := errors.AsType[*sys.ExitError](err); ok {
		if exit.ExitCode() == 0 {
			return nil
		}
		return fmt.Errorf("exit status %d", exit.ExitCode())
	}
	if err != nil { // a trap, with its stack
		why, _, _ := strings.Cut(err.Error(), "\n")
		return errors.New(why)
	}
	return nil
}
