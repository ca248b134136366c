package process

import (
	"errors"
	"log/slog"
	"os/exec"
	"strings"
	"sync"
	"syscall"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/joblog"
)

// This file handles the standard output and standard error of a worker process. Every line goes to the job's log. The
// last panic or fatal error, and the last ordinary line, are also kept, to explain to the user why the process died.
//
// A line is quoted whole or not at all, because secrets are masked later and a truncated secret would not be
// recognized.

// maxQuoted is the length of the longest ordinary line that a failure reason quotes.
const maxQuoted = 500

// A workerOutput is the io.Writer for one worker's output.
type workerOutput struct {
	*joblog.Output
	log     *slog.Logger
	attempt func() dataflow.Attempt // returns the attempt that the worker runs now

	mu        sync.Mutex
	fatalLine string // the last panic or fatal error
	lastLine  string // the last short line that is not a log record
}

func newWorkerOutput(log *slog.Logger, attempt func() dataflow.Attempt) *workerOutput {
	s := &workerOutput{log: log, attempt: attempt}
	s.Output = joblog.NewOutput(s.handleLine)
	return s
}

// handleLine logs and classifies one complete line.
func (s *workerOutput) handleLine(text string) {
	joblog.Print(s.log, "worker", text, slog.Uint64("attempt", uint64(s.attempt())))
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, begin := range []string{"panic: ", "fatal error: ", "weir: "} {
		if strings.HasPrefix(text, begin) {
			s.fatalLine = text
		}
	}
	if text != "" && len(text) <= maxQuoted && !strings.HasPrefix(text, "time=") {
		s.lastLine = text
	}
}

// exitReason explains why a worker ended, given the result of Wait. For a process that a signal killed, the signal is
// the reason and a fatal line is only added as a hint.
func (s *workerOutput) exitReason(err error) string {
	s.End()
	s.mu.Lock()
	defer s.mu.Unlock()
	why, hint := s.fatalLine, ""
	if s.lastLine != "" {
		hint = "; its last line in weir log: " + s.lastLine
	}
	var exit *exec.ExitError
	killed := false
	if errors.As(err, &exit) {
		status, ok := exit.Sys().(syscall.WaitStatus)
		killed = ok && status.Signaled()
	}
	switch {
	case killed && why != "":
		return err.Error() + "; it had said: " + why
	case why != "":
		return why
	case killed:
		return err.Error()
	case err != nil:
		return err.Error() + hint
	}
	return "it exited by itself" + hint
}
