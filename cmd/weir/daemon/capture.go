package daemon

import (
	"errors"
	"io"
	"os"
	"sync"
	"time"
)

// Capture puts a pipe in place of a file, and copies from it to both the file and a log.
func Capture(file **os.File, log io.Writer) (restore func(), err error) {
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
