package udf

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
)

// Unchecked says that loading a function needs something that a node may have and this machine lacks.
type Unchecked struct{ error }

// A Checker loads functions as a job does, but builds no environment for them. It is not safe for concurrent use.
type Checker struct {
	runtime   Runtime
	lease     *lease
	unwatch   func() bool
	processes map[string]*process // by requirements and files
}

// NewChecker returns a Checker whose processes end with ctx or at Close.
func NewChecker(ctx context.Context) *Checker {
	c := &Checker{runtime: Runtime{flags: []string{"--check"}}, processes: map[string]*process{}}
	release := c.runtime.Hold(slog.New(slog.DiscardHandler))
	c.lease = c.runtime.current()
	c.unwatch = context.AfterFunc(ctx, release)
	return c
}

// Load runs the module-level code of a function and checks its signature. Any error but Unchecked would stop a job.
func (c *Checker) Load(f *Function) (err error) {
	key := f.poolKey()
	if c.processes[key] == nil {
		if c.processes[key], err = c.runtime.start(c.lease, f); err != nil {
			return Unchecked{err}
		}
	}
	err = c.processes[key].load(f)
	if errors.As(err, new(death)) {
		delete(c.processes, key)
		return fmt.Errorf("the Python process ends while it loads the function %s: %w", f.Name, err)
	}
	return err
}

// Close ends the processes.
func (c *Checker) Close() {
	c.unwatch()
	c.runtime.Close()
}
