package pack

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/migrate"
	"github.com/weirstream/weir/stream/spi"
)

// This file deals with jobs whose code runs in a separate process. Loader.Command decides whether a job needs one, and
// with which command. The other functions query such a job without loading its code: they run that command once, to get
// the job's graph (DescribeApart) or to check that it can read existing state (CheckApart). "Apart" in exported names
// means "in a separate process".
//
// The job may have been built with the previous release, so the arguments and the JSON of these queries must suit both.

// These arguments select a query to a job's process. local.Main and node.RunPlugin handle them.
const (
	InspectArg = "weir-inspect" // followed by FILE PARAMS; runs InspectJob
	CheckArg   = "weir-check"   // followed by PARAMS, with the old states on standard input; runs CheckJob
)

// ErrTooOld reports a Go pack whose engine has no protocol version in common with this program. It is never started.
var ErrTooOld = errors.New("was built with a weir that is too old for this cluster")

// Command returns the command of the worker process for the pack at path, or nil if Load can run the job in this
// process. A static pack always needs a process. A plugin needs one if it was built for another weir, if Alone is set,
// or if it conflicts with a plugin that this process has already opened.
func (l *Loader) Command(path string) ([]string, error) {
	m, err := Peek(path)
	if err != nil {
		return nil, err
	}
	if m.IsText() {
		return nil, nil
	}
	if migrate.PackProtocol(m.Protocol, m.Code) < control.Speaks().Least {
		return nil, fmt.Errorf("job %s %w: build it again with weir upgrade %[1]s FOLDER, "+
			"which continues from its checkpoints", m.Name, ErrTooOld)
	}
	if m.Kind != KindStatic {
		if len(l.Apart) > 0 {
			command, err := l.otherHostCommand(path, m)
			if command != nil || err != nil {
				return command, err
			}
			if l.Alone {
				l.mu.Lock()
				defer l.mu.Unlock()
				return l.workerCommand(l.sum, m), unpack(path, m, l.pluginPath(m))
			}
		}
		// If opening fails although no other plugin is loaded, a new process would fail too. Load then reports the
		// error.
		if _, err := l.open(path, m); err == nil || len(l.Apart) == 0 || !l.hasOpened() {
			return nil, nil
		}
		return l.workerCommand(l.sum, m), nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	exe := filepath.Join(l.Dir, m.Sum+".exe")
	if err := unpack(path, m, exe); err != nil {
		return nil, err
	}
	return []string{exe}, os.Chmod(exe, 0o755)
}

func (l *Loader) hasOpened() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.opened) > 0
}

// DescribeApart runs a job's process with command, and returns the graph that the job builds with params.
func DescribeApart(ctx context.Context, command []string, params map[string]string) (a Manifest, err error) {
	p, err := json.Marshal(params)
	if err != nil {
		return a, err
	}
	answer, err := os.CreateTemp("", "weir-inspect-*.json")
	if err != nil {
		return a, err
	}
	defer func() { err = errors.Join(err, os.Remove(answer.Name())) }()
	if err := answer.Close(); err != nil {
		return a, err
	}
	if err := runJobProcess(ctx, command, nil, InspectArg, answer.Name(), string(p)); err != nil {
		return a, readRefusal(answer.Name(), err)
	}
	b, err := os.ReadFile(answer.Name())
	if err != nil {
		return a, err
	}
	if len(b) == 0 {
		return a, errors.New("the job's code ended its process before the graph was built: let Build return an error in place of os.Exit")
	}
	if err := json.Unmarshal(b, &a); err != nil {
		return a, fmt.Errorf("the job's process answers nonsense: %w", err)
	}
	return a, nil
}

// CheckApart runs CheckStates in the job's process that command starts.
func CheckApart(ctx context.Context, command []string, params map[string]string, old []dataflow.StateInfo) error {
	p, err := json.Marshal(params)
	if err != nil {
		return err
	}
	b, err := json.Marshal(old)
	if err != nil {
		return err
	}
	return runJobProcess(ctx, command, b, CheckArg, string(p))
}

// CheckJob is the side of CheckApart that runs in the job's process.
func CheckJob(build func(map[string]string) (spi.Job, error), params string, in io.Reader) error {
	var p map[string]string
	var old []dataflow.StateInfo
	if err := errors.Join(json.Unmarshal([]byte(params), &p), json.NewDecoder(in).Decode(&old)); err != nil {
		return err
	}
	job, err := build(p)
	if err != nil {
		return err
	}
	return CheckStates(job, old)
}

// runJobProcess runs a job's process to its end, with in as standard input. An error that weir itself printed there is
// returned as it is.
func runJobProcess(ctx context.Context, command []string, in []byte, args ...string) error {
	cmd := exec.CommandContext(ctx, command[0], slices.Concat(command[1:], args)...)
	cmd.Stdin = bytes.NewReader(in)
	_, stderrText, err := capture(cmd)
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if own, ok := strings.CutPrefix(stderrText, "weir: "); ok {
		return errors.New(own)
	} else if stderrText != "" {
		return fmt.Errorf("the job's process ended with %w: %s", err, stderrText)
	}
	return fmt.Errorf("the job's process: %w", err)
}
