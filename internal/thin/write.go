package thin

import "io"

// Step is how much a Writer lets gather. A disk takes a few milliseconds for it.
const Step = 4 << 20

// A Writer syncs a large file step by step, as it is written. To start the writing early, as with
// sync_file_range, does not help: all gathers in the disk's cache then, until anybody syncs anything.
type Writer struct {
	To   io.Writer
	Sync func() error

	gathered int
}

// Write implements io.Writer.
func (w *Writer) Write(p []byte) (done int, err error) {
	for len(p) > 0 && err == nil {
		if w.gathered == Step { // only now: who ends here may sync in his own way
			if w.gathered, err = 0, w.Sync(); err != nil {
				break
			}
		}
		var n int
		n, err = w.To.Write(p[:min(len(p), Step-w.gathered)])
		p, done, w.gathered = p[n:], done+n, w.gathered+n
	}
	return done, err
}

// Gathered returns the bytes that were written since the last sync.
func (w *Writer) Gathered() int { return w.gathered }
