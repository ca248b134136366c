// Package driver implements the exec connector: what a command prints.
//
// Lines are written to a log of the node (package taken), and read from there. The log also says when the command
// began, and that it ended well, so that one that is to run once does not run again after a crash.
//
// Concurrency: a runner has one goroutine. Durability: the log's.
package driver

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/taken"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/internal/child"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/inbox"
	"github.com/weirstream/weir/stream/spi"
)

const who = "exec source"

// Where entries of the log are from.
const (
	line  = "line"
	began = "began"
	ended = "ended"
)

// Source is the spi.SourceDriver of kind "exec". All of a process share Logs.
type Source struct {
	Logs  *taken.Logs
	Clock clock.Clock // nil: the wall clock
}

// NodeBound implements spi.NodeBound: the command and its write-ahead log are on the node.
func (Source) NodeBound(dataflow.Connector) bool { return true }

// A plan is a declaration that was read.
type plan struct {
	option.Set
	command []string
	every   time.Duration  // 0: it runs once
	match   *regexp.Regexp // nil: none
}

func read(c dataflow.Connector) (p plan, err error) {
	p.Set, err = option.Read(who, options, c.Options, func(name, _ string) (bool, error) {
		return strings.HasPrefix(name, "env."), nil
	})
	if err != nil {
		return p, err
	}
	if err := json.Unmarshal([]byte(p.Text("command")), &p.command); err != nil || len(p.command) == 0 || p.command[0] == "" {
		return p, fmt.Errorf("%s: option \"command\" is %q: want a JSON array of a program and its arguments", who, p.Text("command"))
	}
	if p.every = p.Span("every"); p.every > 0 && p.every < time.Second {
		return p, fmt.Errorf("%s: option \"every\" is %v: want at least a second", who, p.every)
	}
	if p.Has("match") {
		if p.match, err = regexp.Compile(p.Text("match")); err != nil {
			return p, fmt.Errorf("%s: option \"match\": %w", who, err)
		}
	}
	return p, nil
}

// Check refuses unknown options and wrong types.
func (Source) Check(c dataflow.Connector, _ map[string]string) error {
	_, err := read(c)
	return err
}

// Bound implements spi.Bounder: a bounded run reads what the command prints once.
func (Source) Bound(c dataflow.Connector) (map[string]string, error) {
	if c.Options["every"] != "" {
		return nil, fmt.Errorf("%s: a command that runs again and again has no end: leave every out", who)
	}
	return nil, nil
}

// Open starts the command, if this is the first subtask.
func (s Source) Open(_ context.Context, env spi.Env, restored []dataflow.SplitState, _ spi.SourceRunner) (spi.Reader, error) {
	p, err := read(env.Connector)
	if err != nil {
		return nil, err
	}
	form := taken.Form{Package: "exec", URL: "exec://" + filepath.Base(p.command[0])}
	if env.Index > 0 {
		return taken.Read(env, form, nil, nil, nil)
	}
	p.Set = p.In(env)
	x := &runner{plan: p}
	log, release, err := s.Logs.Open(env, 0, func(log *inbox.Log) (func(), error) {
		x.Filler = taken.Filler{Log: log, Clock: cmp.Or(s.Clock, clock.Wall()), Who: who, Say: env.Log}
		return x.stop, x.start(env.Settings["node.task_user"], restored == nil, taken.Over(restored))
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", who, err)
	}
	form.Record = func(e inbox.Entry) ([]byte, error) {
		from, text, err := taken.Text(e)
		switch _, end := log.Range(); {
		case err != nil:
			return text, err
		case from == ended && e.Number+1 == end: // else the job began anew
			return nil, taken.ErrOver
		case from != line:
			return nil, taken.ErrNone
		case p.match != nil:
			return jsoncodec.Groups(p.match, text)
		}
		return text, nil
	}
	return taken.Read(env, form, log, restored, release)
}

// found returns an error where there is no such program.
func (p plan) found() error {
	name := p.command[0]
	if strings.Contains(name, "/") && !filepath.IsAbs(name) {
		name = filepath.Join(p.Text("folder"), name)
	}
	_, err := exec.LookPath(name)
	return err
}

// start lets the command run. fresh tells that no checkpoint has anything of it, over that one has all.
func (x *runner) start(user string, fresh, over bool) (err error) {
	x.ctx, x.cancel = context.WithCancel(context.Background())
	if err = x.found(); err != nil {
		return err
	}
	if x.as, err = child.Credentials(user); err != nil {
		return err
	}
	e, some, err := x.Log.Last()
	if err != nil {
		return err
	}
	done, next := x.Log.Range()
	fresh = fresh && done == next // else the job began and has no checkpoint yet
	from, _, _ := taken.Text(e)   //nolint:errcheck // a line that is too long is one
	switch {
	case x.every == 0 && (over || some && from == ended && !fresh):
		return nil
	case some && !fresh:
		x.last = e.At
	}
	if some && from == ended && !x.Put(x.ctx, taken.Piece{}.Entry(began)) { // what ended was another job's
		return x.ctx.Err()
	}
	x.wg.Go(x.run)
	return nil
}
