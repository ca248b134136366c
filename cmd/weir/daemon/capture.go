package main

import (
	"errors"
	"io"
	"os"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/web"
)

// kept is what a process records besides its own log.
type kept struct {
	audit *web.Audit       // of what users change; nil: nobody writes it down
	jobs  *joblog.Recorder // of the logs of jobs; nil: the cluster has its own
}

// capturePrints copies to the logs of jobs what their code prints in this process, until restore is called. The text
// still goes where it went before. Weir's own output is not captured, because its writers have the original files.
func capturePrints(jobs *joblog.Recorder) (restore func(), err error) {
	stdout, err := capture(&os.Stdout, joblog.NewOutput(func(line string) { jobs.Printed("stdout", line) }))
	if err != nil {
		return nil, err
	}
	stderr, err := capture(&os.Stderr, joblog.NewOutput(func(line string) { jobs.Printed("stderr", line) }))
	if err != nil {
		stdout()
		return nil, err
	}
	return func() { stdout(); stderr() }, nil
}

// capture puts a pipe in place of a file, and copies from it to both the file and a log.
func capture(file **os.File, log io.Writer) (restore func(), err error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	original := *file
	*file = w
	var copying sync.WaitGroup
	copying.Go(func() {
		if _, err := io.Copy(io.MultiWriter(log, original), r); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			_, _ = io.Copy(log, r) // the file takes no more, which must not block a job
		}
	})
	return func() {
		*file = original
		w.Close()
		late := time.AfterFunc(captureLinger, func() { _ = r.SetReadDeadline(time.Now()) }) // a pipe supports deadlines
		defer late.Stop()
		copying.Wait()
		r.Close()
	}, nil
}

// captureLinger is how long a pipe is read at the end. A process that a job started may keep it open.
const captureLinger = 2 * time.Second
