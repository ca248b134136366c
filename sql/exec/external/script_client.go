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

// This file manages the running script of a flow step and exchanges lines with it. Each request is a line on the
// script's standard input, and each reply is a line on its standard output. Requests are pipelined and have no ids, so
// the n-th reply belongs to the n-th request.
//
// An extra line, such as a debug print, would shift all later replies to the wrong rows. It can be recognized only if
// it does not look like a reply, or if it arrives while no request is pending. So the reply to the only pending request
// is delivered after a grace period in which no further line has come:
//   - The first request to a new process is sent alone, and its reply waits for firstReplyGrace.
//   - A later reply waits for laterReplyGrace, or until another request is sent.
//
// An extra line kills the script and fails all pending requests. If it comes when none is pending, earlier replies may
// have been wrong, so the following calls fail instead.
//
// The script starts on the first request and restarts after it has died. It is stopped when it is idle, so a finished
// job leaves no process behind.
//
// Lock order: scriptClient.mu, then session.mu. Delivering a reply never needs scriptClient.mu, because its holder may
// be blocked in a write until the script's output is read.

const (
	idleTimeout   = 10 * time.Second // after which a script without requests is stopped
	maxReplyBytes = 16 << 20

	// The grace periods during which an extra line would be noticed before a reply is delivered.
	firstReplyGrace = 100 * time.Millisecond
	laterReplyGrace = 10 * time.Millisecond
)

// A scriptClient sends requests to a script and restarts it as needed. It is safe for concurrent use.
type scriptClient struct {
	script interface {
		fmt.Stringer
		start(stderr io.Writer) (*program, error)
	}
	firstGrace time.Duration // overrides firstReplyGrace in tests, unless it is 0

	mu      sync.Mutex // guards the rest; held while a request is written, which keeps requests in order
	current *session   // nil if the script is not running
	lateErr error      // an extra line came after all replies had been delivered
}

// A program is a running command or module.
type program struct {
	in   io.WriteCloser
	out  io.Reader
	kill func()       // may be called after the program has ended
	wait func() error // waits for the exit; call it after out has reached EOF
}

// A session is one run of the script with its pending requests.
type session struct {
	*program
	stderr    *joblog.Stderr
	verified  chan struct{} // closed when the first reply has passed its grace period, or the run has ended
	requested chan struct{} // signals a new request

	mu          sync.Mutex   // guards the rest
	pending     []chan reply // the requests without a reply, oldest first
	sent        int
	ended       bool  // no more replies will come
	protocolErr error // set if the run was ended because of an extra line
}

type reply struct {
	line []byte
	err  error
}

// call sends a line and returns the reply. If ctx ends first, the script is killed.
//
// A row with a string that is not UTF-8 is not valid JSON. The script never sees it, and the reply is one that rejects
// it.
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
	// A write fails if the script is exiting. readReplies then delivers the reason.
	if err != nil {
		s.kill()
	}
	r := <-answer
	if ctx.Err() != nil && r.err != nil {
		return nil, ctx.Err()
	}
	return r.line, r.err
}

// ensureRunning starts the script if it is not running. Otherwise it waits until the script's first reply is verified.
// The caller holds t.mu.
func (t *scriptClient) ensureRunning(ctx context.Context) error {
	if err := t.lateErr; err != nil {
		// Keep the error for a second, so that all retries of the call fail but the restarted job does not.
		clock.Wall().AfterFunc(time.Second, func() {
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
	// After an extra line, the callers that have waited fail too, instead of each starting the script again.
	return s.protocolErr
}

// start starts the script. The caller holds t.mu.
func (t *scriptClient) start(ctx context.Context) (err error) {
	s := &session{verified: make(chan struct{}), requested: make(chan struct{}, 1)}
	s.stderr = joblog.NewStderr(joblog.FromContext(ctx), "script")
	if s.program, err = t.script.start(s.stderr); err != nil {
		return err
	}
	t.current = s
	go t.readReplies(s)
	t.stopWhenIdle(s, 0)
	return nil
}

// A command is a script that runs as a child process.
type command struct {
	args []string
	user string // the user as whom it runs; empty for that of this process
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

// stopWhenIdle stops the script if it gets no request for idleTimeout. sent is the number of requests so far.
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
			// EOF asks the script to exit. It is killed if it does not.
			s.in.Close()
			clock.Wall().AfterFunc(idleTimeout, s.kill)
		default:
			t.stopWhenIdle(s, s.sent)
		}
	})
}

// replyPattern matches the beginning of a reply. It accepts malformed JSON too, which only rejects the row.
var replyPattern = regexp.MustCompile(`^\s*(?:[{"]|\[\s*[\]{]|null\s*$)`)

// readReplies delivers replies until the script ends or breaks the protocol. Then it reaps the script and fails the
// requests that are still pending.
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
	for range output { // let the reading goroutine finish; after that, readErr is safe to read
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
	// Wake a caller in ensureRunning. It holds t.mu, which is needed below.
	s.markVerified()
	_, _ = io.Copy(io.Discard, s.out) // wait may be called only after EOF
	ended := s.wait()
	s.kill() // any processes that the script has left behind
	err = cmp.Or(err, ended, errEnded)
	stderr := s.stderr.End()
	if stderr != "" {
		err = fmt.Errorf("%w: %s", err, stderr)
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
	left := s.pending // no request can be added, because s is no longer current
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

// checkNoExtraLine waits out the grace period of the reply to the only pending request. It returns an error if the
// script prints another line meanwhile.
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
			// The next line may now be a real reply. The count is checked because the signal may be an old one.
			if pending > 1 {
				return nil
			}
		}
	}
}

// markVerified lets further requests be sent. Only the goroutine of readReplies calls it.
func (s *session) markVerified() {
	select {
	case <-s.verified:
	default:
		close(s.verified)
	}
}

var errEnded = errors.New("it has ended")
