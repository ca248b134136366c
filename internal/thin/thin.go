// Package thin writes and removes large files little by little. A disk that is told to flush or to discard
// hundreds of megabytes at once lets the reads of running jobs wait for a millisecond for each.
//
// Concurrency: Out may be called from any goroutine; a Writer belongs to one. Durability: none.
package thin

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

const (
	restPerMiB = 4 * time.Millisecond
	restMost   = 4 * time.Second // of one call: somebody waits for the room
)

// Out removes the files of a MiB or more below dir, for a while. The rest, and what fails, is left to the
// caller's removal of the folder.
func Out(c clock.Clock, dir string) {
	left := restMost
	_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error { // it returns no error
		if err != nil || left <= 0 {
			return fs.SkipAll
		}
		if info, err := e.Info(); err == nil && !e.IsDir() && info.Size() >= 1<<20 && os.Remove(path) == nil {
			rest := min(left, time.Duration(info.Size()>>20)*restPerMiB)
			left -= rest
			_ = clock.Sleep(context.Background(), c, rest) // nothing ends it
		}
		return nil
	})
}
