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

// maxQuoted is the longest line that a reason repeats. None is cut: half a secret would not be recognized.
const maxQuoted = 500

// workerOutput logs what a worker writes, and keeps the last line that may tell why it died.
type workerOutput struct {
	*joblog.Output
	log     *slog.Logger
	attempt func() dataflow.Attempt // that the worker runs now

	mu        sync.Mutex
	fatalLine string
	lastLine  string // the last short line that is not of its log
}

func newWorkerOutput(log *slog.Logger, attempt func() dataflow.Attempt) *workerOutput {
	s := &workerOutput{log: log, attempt: attempt}
	s.Output = joblog.NewOutput(s.handleLine)
	return s
}

// handleLine takes a whole line.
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

// exitReason says why a worker ended, by what it said last and what Wait returned. One
// that was killed did not say why, but what it said may help.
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
