package pack

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
)

// This file runs the go command for building jobs. A plugin loads only if it was compiled like its host, the weir
// executable that loads it. The toolchain therefore takes the Go version, the target platform and the relevant build
// flags from the host's build information, and ignores the user's GOFLAGS. If that Go version is not available, the
// build fails at once with advice.

// weirModule is the module that a job is written against.
const weirModule = "github.com/weirstream/weir"

// A toolchain runs the go command with the settings of a host.
type toolchain struct {
	info    *debug.BuildInfo  // of the host
	version string            // of its Go
	host    map[string]string // build settings of the host
	env     []string
	flags   []string // build flags of the host that change the code of shared packages
}

// newToolchain returns the toolchain of a host, after checking that the go command can run as that version.
func newToolchain(ctx context.Context, info *debug.BuildInfo) (*toolchain, error) {
	if _, err := exec.LookPath("go"); err != nil {
		return nil, errors.New("weir build needs the Go toolchain: install Go from go.dev and put it on the PATH")
	}
	version, _, _ := strings.Cut(info.GoVersion, " ") // without experiments
	t := &toolchain{info: info, version: version, host: map[string]string{}}
	for _, s := range info.Settings {
		t.host[s.Key] = s.Value
		switch s.Key {
		case "-trimpath", "-race", "-msan", "-asan":
			if s.Value == "true" {
				t.flags = append(t.flags, s.Key)
			}
		case "-tags", "-gcflags", "-asmflags":
			t.flags = append(t.flags, s.Key+"="+s.Value)
		}
	}
	t.env = append(os.Environ(), "CGO_ENABLED=1", "GOFLAGS=", "GOTOOLCHAIN=local")
	if strings.HasPrefix(version, "go1.") {
		t.env = append(t.env, "GOTOOLCHAIN="+version)
	}
	for _, k := range []string{"GOOS", "GOARCH", "GOAMD64", "GOARM", "GOARM64", "GO386", "GOEXPERIMENT"} {
		v := t.host[k]
		if v != "" {
			t.env = append(t.env, k+"="+v)
		}
	}
	out, err := t.run(ctx, "", "env", "GOVERSION")
	if err != nil {
		return nil, fmt.Errorf("this weir was built with %s, and the go command on the PATH cannot become that version: install it, or build weir with the one that is there: %w", version, err)
	}
	got, _, _ := strings.Cut(strings.TrimSpace(string(out)), " ")
	if got != version {
		return nil, fmt.Errorf("this weir was built with %s, the go command on the PATH is %s: install %s, or build weir with the one that is there", version, got, version)
	}
	return t, nil
}

// checkPluginSupport returns an error if the host cannot load plugins, or if there is no C compiler to build one.
func (t *toolchain) checkPluginSupport(ctx context.Context) error {
	if t.host["CGO_ENABLED"] == "0" {
		return errors.New("this weir was built with CGO_ENABLED=0 and cannot load plugins: build it with a C compiler there (" + rebuildCommand(t.info) + "), or build the job with --static")
	}
	if !t.hasCompiler(ctx) {
		return errors.New("weir build needs a C compiler, because Go plugins use cgo: install gcc or clang, or build the job with --static")
	}
	return nil
}

func (t *toolchain) hasCompiler(ctx context.Context) bool {
	out, err := t.run(ctx, "", "env", "CC")
	words := strings.Fields(string(out))
	if err != nil || len(words) == 0 {
		return false
	}
	_, err = exec.LookPath(words[0])
	return err == nil
}

// run runs the go command in dir and returns its standard output. The error holds its standard error.
func (t *toolchain) run(ctx context.Context, dir string, args ...string) ([]byte, error) {
	return t.runIn(ctx, dir, nil, nil, args...)
}

// runIn is run with more environment variables. progress, unless it is nil, gets each line
// of standard error as it is written; the lines that it accepts are left out of the error.
func (t *toolchain) runIn(ctx context.Context, dir string, env []string, progress func(line string) bool, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = dir
	cmd.Env = append(t.env[:len(t.env):len(t.env)], env...)
	stderr := &lineFilter{take: progress}
	cmd.Stderr = stderr
	out, err := cmd.Output()
	if err == nil {
		return out, nil
	}
	stderrText := strings.TrimSpace(stderr.String())
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	m := needsGo.FindStringSubmatch(stderrText)
	if m != nil {
		return nil, fmt.Errorf("%s asks for go %s, this weir was built with %s: lower that go line, or build weir with go %s", m[1], m[2], t.version, m[2])
	}
	return nil, errors.New(cmp.Or(stderrText, err.Error()))
}

var needsGo = regexp.MustCompile(`(?:go: )?(?:module )?(\S+) requires go >= (\S+)`)

// capture runs a command and returns its standard output and standard error.
func capture(cmd *exec.Cmd) (out []byte, stderrText string, err error) {
	var o, e bytes.Buffer
	cmd.Stdout, cmd.Stderr = &o, &e
	err = cmd.Run()
	return o.Bytes(), strings.TrimSpace(e.String()), err
}

// rebuildCommand returns the command with which the user can rebuild the host, for error messages.
func rebuildCommand(info *debug.BuildInfo) string {
	v := Release(info)
	if v != "" {
		return "go install " + weirModule + "/cmd/weir@" + v
	}
	return "make build"
}

// hostInfo returns how this process was built.
func hostInfo() (*debug.BuildInfo, error) {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return nil, errors.New("this weir holds no build information: build it with make build")
	}
	info.GoVersion = cmp.Or(info.GoVersion, runtime.Version())
	return info, nil
}
