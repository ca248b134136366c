package external

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/child"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/joblog"
)

const (
	idleTimeout   = 10 * time.Second // after which a program that is not asked ends
	maxReplyBytes = 16 << 20

	// A line that nobody asked for shifts all answers behind it by a row, and shows as one too many when no other question is
	// open. So an answer waits that long before it counts: the first of a program, which alone is asked for until then, and
	// a later one if nobody asks on.
	firstReplyGrace = 100 * time.Millisecond
	laterReplyGrace = 10 * time.Millisecond
)

// A scriptClient is with a program that answers each line by one, in order. It starts with the first line, again when it died,
// and ends when nobody has asked for a while: a job that is over leaves none behind.
type scriptClient struct {
	script interface {
		fmt.Stringer
		start(said io.Writer) (*program, error)
	}
	firstGrace time.Duration // 0: the constant of that name

	mu      sync.Mutex // held while a line is written: whoever hands out answers never waits for it
	current *session   // nil: it does not run
	lateErr error      // it said too much when it was too late to tell which answers were wrong
}

// A program is one that runs.
type program struct {
	in   io.WriteCloser
	out  io.Reader
	kill func()       // it may be gone
	wait func() error // for its end, when out has ended
}

// A session is a program that is being asked.
type session struct {
	*program
	stderr    *joblog.Stderr
	verified  chan struct{} // closed when the first answer counts, or none comes any more
	requested chan struct{} // somebody asked

	mu          sync.Mutex   // guards the rest
	pending     []chan reply // for an answer
	sent        int
	ended       bool  // it answers no more
	protocolErr error // for it said too much
}

type reply struct {
	line []byte
	err  error
}

// call sends a line and returns the answer. A program that gives none in time is killed.
//
// A row with a string that is not UTF-8 has no JSON. The program never sees it, and the answer is one that refuses it.
func (t *scriptClient) call(ctx context.Context, line []byte) ([]byte, error) {
	if bytes.Contains(line, []byte(`\x`)) && !json.Valid(line) {
		return []byte(`"the row has text that is not UTF-8, and a script gets its rows as JSON"`), nil
	}
	t.mu.Lock()
	if err := t.ensureRunning(ctx); err != nil {
		t.mu.Unlock()
		return nil, err
	}
	s, answer := t.current, make(chan reply, 1)
	s.mu.Lock()
	s.pending, s.sent = append(s.pending, answer), s.sent+1
	s.mu.Unlock()
	select {
	case s.requested <- struct{}{}:
	default:
	}
	stop := context.AfterFunc(ctx, s.kill)
	defer stop()
	_, err := s.in.Write(append(line, '\n'))
	t.mu.Unlock()
	if err != nil { // it is dying, and says why
		s.kill()
	}
	r := <-answer
	if ctx.Err() != nil && r.err != nil {
		return nil, ctx.Err()
	}
	return r.line, r.err
}

// ensureRunning starts the program if it does not run, and waits until its first answer counts. Called with mu held.
func (t *scriptClient) ensureRunning(ctx context.Context) error {
	if err := t.lateErr; err != nil {
		clock.Wall().AfterFunc(time.Second, func() { // all tries of a call hear of it, and none of the flow's next life
			t.mu.Lock()
			defer t.mu.Unlock()
			t.lateErr = nil
		})
		return err
	}
	s := t.current
	if s == nil {
		return t.start(ctx)
	}
	select {
	case <-s.verified:
	case <-ctx.Done():
		return ctx.Err()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended && s.protocolErr == nil {
		return t.start(ctx)
	}
	return s.protocolErr // who waited need not hear the same of another one
}

// start starts the program. Called with mu held.
func (t *scriptClient) start(ctx context.Context) (err error) {
	s := &session{stderr: joblog.NewStderr(joblog.FromContext(ctx), "script"), verified: make(chan struct{}), requested: make(chan struct{}, 1)}
	if s.program, err = t.script.start(s.stderr); err != nil {
		return err
	}
	t.current = s
	go t.readReplies(s)
	t.stopWhenIdle(s, 0)
	return nil
}

// A command is a program of the machine.
type command struct {
	args []string
	user string // as whom it runs; "": as this process
	dir  string
}

func (c *command) String() string { return strings.Join(c.args, " ") }

func (c *command) start(stderr io.Writer) (*program, error) {
	as, err := child.Credentials(c.user)
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(c.args[0], c.args[1:]...)
	cmd.Dir, cmd.Env, cmd.Stderr = c.dir, child.Environ(), stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	process, err := child.Start(cmd, child.Options{User: as})
	if err != nil {
		return nil, err
	}
	wait := func() error {
		defer process.Close()
		return process.Wait()
	}
	return &program{in: in, out: out, kill: process.Kill, wait: wait}, nil
}

// stopWhenIdle ends the program when nobody has asked since.
func (t *scriptClient) stopWhenIdle(s *session, sent int) {
	clock.Wall().AfterFunc(idleTimeout, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		s.mu.Lock()
		defer s.mu.Unlock()
		switch {
		case t.current != s:
		case s.sent == sent && len(s.pending) == 0:
			t.current = nil
			s.in.Close()
			clock.Wall().AfterFunc(idleTimeout, s.kill)
		default:
			t.stopWhenIdle(s, s.sent)
		}
	})
}

// replyPattern tells how an answer begins, also one with a mistake in it.
var replyPattern = regexp.MustCompile(`^\s*(?:[{"]|\[\s*[\]{]|null\s*$)`)

// readReplies hands out answers until the program ends.
func (t *scriptClient) readReplies(s *session) {
	output := make(chan []byte)
	var readErr error
	go func() {
		defer close(output)
		lines := bufio.NewScanner(s.out)
		lines.Buffer(nil, maxReplyBytes)
		for lines.Scan() {
			output <- bytes.Clone(lines.Bytes())
		}
		readErr = lines.Err()
	}()
	var err error
	late := false
	for line := range output {
		s.mu.Lock()
		pending := len(s.pending)
		late = pending == 0 && s.sent > 0
		s.mu.Unlock()
		if pending == 0 {
			err = extraLineError(line)
		} else if !replyPattern.Match(line) {
			err = fmt.Errorf("it says %.100q, which is no answer: %s", line, stderrHint)
		} else if pending == 1 {
			err = s.checkNoExtraLine(output, cmp.Or(t.firstGrace, firstReplyGrace))
		}
		if err != nil {
			s.kill()
			break
		}
		s.mu.Lock()
		first := s.pending[0]
		s.pending = s.pending[1:]
		s.mu.Unlock()
		first <- reply{line: line}
	}
	for range output { // it ends
	}
	if readErr != nil {
		s.kill()
	}
	s.mu.Lock()
	s.ended = true
	if err != nil {
		s.protocolErr = fmt.Errorf("%s did not answer: %w", t.script, err)
	}
	s.mu.Unlock()
	err = errors.Join(err, readErr)
	s.markVerified()
	_, _ = io.Copy(io.Discard, s.out) // it ends
	ended := s.wait()
	s.kill() // what it left behind
	err = cmp.Or(err, ended, errEnded)
	if output := s.stderr.End(); output != "" {
		err = fmt.Errorf("%w: %s", err, output)
	}
	t.mu.Lock()
	if t.current == s {
		t.current = nil
		if late {
			t.lateErr = fmt.Errorf("%s: %w", t.script, err)
		}
	}
	t.mu.Unlock()
	s.mu.Lock()
	left := s.pending // none follows
	s.pending = nil
	s.mu.Unlock()
	for _, w := range left {
		w <- reply{err: fmt.Errorf("%s did not answer: %w", t.script, err)}
	}
}

const stderrHint = "standard output is for answers alone, one for each row, and messages go to standard error"

func extraLineError(line []byte) error {
	return fmt.Errorf("it says more than it is asked, %.100q: %s", line, stderrHint)
}

// checkNoExtraLine waits whether the program says more than the answer to the only open question.
func (s *session) checkNoExtraLine(output <-chan []byte, first time.Duration) error {
	within := laterReplyGrace
	select {
	case <-s.verified:
	default:
		within = first
	}
	timer := clock.Wall().NewTimer(within)
	defer timer.Stop()
	for {
		select {
		case line, more := <-output:
			if more {
				return extraLineError(line)
			}
			return nil
		case <-timer.C():
			s.markVerified()
			return nil
		case <-s.requested:
			s.mu.Lock()
			pending := len(s.pending)
			s.mu.Unlock()
			if pending > 1 {
				return nil
			}
		}
	}
}

// markVerified lets others ask, too. Only listen calls it.
func (s *session) markVerified() {
	select {
	case <-s.verified:
	default:
		close(s.verified)
	}
}

var errEnded = errors.New("it has ended")
