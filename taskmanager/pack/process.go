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
	"github.com/weirstream/weir/stream/spi"
)

// The first arguments by which the process of a job is asked things; local.Main and
// node.RunPlugin answer them.
const (
	InspectArg = "weir-inspect" // FILE PARAMS: what InspectJob does
	CheckArg   = "weir-check"   // PARAMS: what CheckJob does, the old states on standard input
)

// Command returns the command of the process that the job in the pack at path needs
// for itself, nil if Load takes it. A static pack is such a process. A plugin needs one
// when it was built for an older weir, which then runs it, or when it was changed and built
// anew: Go refuses the second version of a package in a process that has opened the first.
func (l *Loader) Command(path string) ([]string, error) {
	m, err := Peek(path)
	if err != nil {
		return nil, err
	}
	if m.IsText() {
		return nil, nil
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
		if _, err := l.open(path, m); err == nil || len(l.Apart) == 0 || !l.hasOpened() {
			return nil, nil // Load says what is wrong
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

// An Answer is what the process of a job says of it.
type Answer struct {
	Manifest
	Spreads bool `json:"spreads"` // it takes rows of other nodes, as older ones do not
	Skips   bool `json:"skips"`   // its sources skip records on request, as older ones do not
}

// DescribeApart asks the process that command starts for its job's graph with params.
func DescribeApart(ctx context.Context, command []string, params map[string]string) (a Answer, err error) {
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
		return a, readRefusal(answer.Name(), err, params)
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

// CheckApart is CheckStates for the job of the process that command starts.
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

// CheckJob is what the process of a job does for CheckApart.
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
