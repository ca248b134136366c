package thin

import "io"

// Step is how much a Writer lets gather. A disk takes a few milliseconds for it.
const Step = 4 << 20

// A Writer syncs a large file step by step, while the next step is written. To start the writing early, as
// with sync_file_range, does not help: all gathers in the disk's cache then, until anybody syncs anything.
type Writer struct {
	To   io.Writer
	Sync func() error // is called beside To.Write

	gathered int
	syncing  chan error // nil: no Sync is under way
	err      error      // of a Sync: the next one would not tell it again
}

// Write implements io.Writer.
func (w *Writer) Write(p []byte) (done int, err error) {
	for len(p) > 0 && err == nil {
		if w.gathered == Step { // only now: a file that ends here is its owner's to sync
			if err = w.Wait(); err != nil {
				break
			}
			synced := make(chan error, 1)
			w.gathered, w.syncing = 0, synced
			go func() { synced <- w.Sync() }()
		}
		var n int
		n, err = w.To.Write(p[:min(len(p), Step-w.gathered)])
		p, done, w.gathered = p[n:], done+n, w.gathered+n
	}
	return done, err
}

// Wait returns when no Sync is under way, with the error of any. It must be called before the file is closed.
func (w *Writer) Wait() error {
	if w.syncing != nil {
		w.err, w.syncing = <-w.syncing, nil
	}
	return w.err
}

// Gathered returns the bytes that were written since the last sync began.
func (w *Writer) Gathered() int { return w.gathered }
