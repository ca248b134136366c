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
	silence   = 10 * time.Second // after which a program that is not asked ends
	longReply = 16 << 20

	// A line that nobody asked for shifts all answers behind it by a row, and shows as one too many when no other question is
	// open. So an answer waits that long before it counts: the first of a program, which alone is asked for until then, and
	// a later one if nobody asks on.
	firstDoubt = 100 * time.Millisecond
	laterDoubt = 10 * time.Millisecond
)

// A talk is with a program that answers each line by one, in order. It starts with the first line, again when it died,
// and ends when nobody has asked for a while: a job that is over leaves none behind.
type talk struct {
	with interface {
		fmt.Stringer
		start(said io.Writer) (*program, error)
	}
	firstDoubt time.Duration // 0: the constant of that name

	mu  sync.Mutex // held while a line is written: whoever hands out answers never waits for it
	now *speaker   // nil: it does not run
	odd error      // it said too much when it was too late to tell which answers were wrong
}

// A program is one that runs.
type program struct {
	in   io.WriteCloser
	out  io.Reader
	kill func()       // it may be gone
	wait func() error // for its end, when out has ended
}

// A speaker is a program that is being asked.
type speaker struct {
	*program
	said   *joblog.Stderr
	proven chan struct{} // closed when the first answer counts, or none comes any more
	more   chan struct{} // somebody asked

	mu    sync.Mutex   // guards the rest
	waits []chan reply // for an answer
	asked int
	over  bool  // it answers no more
	odd   error // for it said too much
}

type reply struct {
	line []byte
	err  error
}

// ask sends a line and returns the answer. A program that gives none in time is killed.
//
// A row with a string that is not UTF-8 has no JSON. The program never sees it, and the answer is one that refuses it.
func (t *talk) ask(ctx context.Context, line []byte) ([]byte, error) {
	if bytes.Contains(line, []byte(`\x`)) && !json.Valid(line) {
		return []byte(`"the row has text that is not UTF-8, and a script gets its rows as JSON"`), nil
	}
	t.mu.Lock()
	if err := t.ready(ctx); err != nil {
		t.mu.Unlock()
		return nil, err
	}
	s, answer := t.now, make(chan reply, 1)
	s.mu.Lock()
	s.waits, s.asked = append(s.waits, answer), s.asked+1
	s.mu.Unlock()
	select {
	case s.more <- struct{}{}:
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

// ready starts the program if it does not run, and waits until its first answer counts. Called with mu held.
func (t *talk) ready(ctx context.Context) error {
	if err := t.odd; err != nil {
		clock.Wall().AfterFunc(time.Second, func() { // all tries of a call hear of it, and none of the flow's next life
			t.mu.Lock()
			defer t.mu.Unlock()
			t.odd = nil
		})
		return err
	}
	s := t.now
	if s == nil {
		return t.start(ctx)
	}
	select {
	case <-s.proven:
	case <-ctx.Done():
		return ctx.Err()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.over && s.odd == nil {
		return t.start(ctx)
	}
	return s.odd // who waited need not hear the same of another one
}

// start starts the program. Called with mu held.
func (t *talk) start(ctx context.Context) (err error) {
	s := &speaker{said: joblog.NewStderr(joblog.FromContext(ctx), "script"), proven: make(chan struct{}), more: make(chan struct{}, 1)}
	if s.program, err = t.with.start(s.said); err != nil {
		return err
	}
	t.now = s
	go t.listen(s)
	t.watch(s, 0)
	return nil
}

// A command is a program of the machine.
type command struct {
	args []string
	user string // as whom it runs; "": as this process
	dir  string
}

func (c *command) String() string { return strings.Join(c.args, " ") }

func (c *command) start(said io.Writer) (*program, error) {
	as, err := child.Credentials(c.user)
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(c.args[0], c.args[1:]...)
	cmd.Dir, cmd.Env, cmd.Stderr = c.dir, child.Environ(), said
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

// watch ends the program when nobody has asked since.
func (t *talk) watch(s *speaker, asked int) {
	clock.Wall().AfterFunc(silence, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		s.mu.Lock()
		defer s.mu.Unlock()
		switch {
		case t.now != s:
		case s.asked == asked && len(s.waits) == 0:
			t.now = nil
			s.in.Close()
			clock.Wall().AfterFunc(silence, s.kill)
		default:
			t.watch(s, s.asked)
		}
	})
}

// isReply tells how an answer begins, also one with a mistake in it.
var isReply = regexp.MustCompile(`^\s*(?:[{"]|\[\s*[\]{]|null\s*$)`)

// listen hands out answers until the program ends.
func (t *talk) listen(s *speaker) {
	said := make(chan []byte)
	var broken error
	go func() {
		defer close(said)
		lines := bufio.NewScanner(s.out)
		lines.Buffer(nil, longReply)
		for lines.Scan() {
			said <- bytes.Clone(lines.Bytes())
		}
		broken = lines.Err()
	}()
	var err error
	late := false
	for line := range said {
		s.mu.Lock()
		open := len(s.waits)
		late = open == 0 && s.asked > 0
		s.mu.Unlock()
		if open == 0 {
			err = tooMuch(line)
		} else if !isReply.Match(line) {
			err = fmt.Errorf("it says %.100q, which is no answer: %s", line, useStderr)
		} else if open == 1 {
			err = s.doubt(said, cmp.Or(t.firstDoubt, firstDoubt))
		}
		if err != nil {
			s.kill()
			break
		}
		s.mu.Lock()
		first := s.waits[0]
		s.waits = s.waits[1:]
		s.mu.Unlock()
		first <- reply{line: line}
	}
	for range said { // it ends
	}
	if broken != nil {
		s.kill()
	}
	s.mu.Lock()
	s.over = true
	if err != nil {
		s.odd = fmt.Errorf("%s did not answer: %w", t.with, err)
	}
	s.mu.Unlock()
	err = errors.Join(err, broken)
	s.prove()
	_, _ = io.Copy(io.Discard, s.out) // it ends
	ended := s.wait()
	s.kill() // what it left behind
	err = cmp.Or(err, ended, errEnded)
	if said := s.said.End(); said != "" {
		err = fmt.Errorf("%w: %s", err, said)
	}
	t.mu.Lock()
	if t.now == s {
		t.now = nil
		if late {
			t.odd = fmt.Errorf("%s: %w", t.with, err)
		}
	}
	t.mu.Unlock()
	s.mu.Lock()
	left := s.waits // none follows
	s.waits = nil
	s.mu.Unlock()
	for _, w := range left {
		w <- reply{err: fmt.Errorf("%s did not answer: %w", t.with, err)}
	}
}

const useStderr = "standard output is for answers alone, one for each row, and messages go to standard error"

func tooMuch(line []byte) error {
	return fmt.Errorf("it says more than it is asked, %.100q: %s", line, useStderr)
}

// doubt waits whether the program says more than the answer to the only open question.
func (s *speaker) doubt(said <-chan []byte, first time.Duration) error {
	within := laterDoubt
	select {
	case <-s.proven:
	default:
		within = first
	}
	rest := clock.Wall().NewTimer(within)
	defer rest.Stop()
	for {
		select {
		case line, more := <-said:
			if more {
				return tooMuch(line)
			}
			return nil
		case <-rest.C():
			s.prove()
			return nil
		case <-s.more:
			s.mu.Lock()
			open := len(s.waits)
			s.mu.Unlock()
			if open > 1 {
				return nil
			}
		}
	}
}

// prove lets others ask, too. Only listen calls it.
func (s *speaker) prove() {
	select {
	case <-s.proven:
	default:
		close(s.proven)
	}
}

var errEnded = errors.New("it has ended")
