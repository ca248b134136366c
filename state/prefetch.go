package state

import (
	"context"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// A chain names files that the store before has compacted long ago. Nobody has read them since, so the kernel may not
// have them, and each of the first rows would wait for the disk, those of keys that stay too.
const (
	prefetchStep  = 128 << 10        // the kernel takes no more at a time, as it is set up by default
	prefetchQueue = 4 * prefetchStep // asked for and not yet read: what rows read and checkpoints sync waits behind it
)

// freeMemory returns how many bytes hold nothing, not even files.
func freeMemory() uint64 {
	var info unix.Sysinfo_t
	if unix.Sysinfo(&info) != nil {
		return 0
	}
	return info.Freeram * uint64(info.Unit)
}

// prefetch asks the kernel for the part of each restored file that the store owns, where that takes
// no room from other files. Of a file that is not here yet it has what is being fetched.
func (s *Store) prefetch(ctx context.Context, free uint64) {
	s.mu.Lock()
	files, bytes := slices.Clone(s.chain), uint64(0)
	s.mu.Unlock()
	for _, f := range files {
		bytes += clippedSize(f)
	}
	if bytes > free/4 { // other stores ask, too
		return
	}
	p, inTime := pace{s: s}, s.inTime(warmFor)
	for _, ref := range files {
		f, err := s.opts.FS.Open(s.pathOf(ref))
		if err != nil {
			continue
		}
		whole := groupsOf(ref.Smallest, ref.Largest)
		from := ref.Length * int64(max(0, ref.Groups.From-whole.From)) / int64(max(1, whole.Len()))
		to := min(from+int64(clippedSize(ref)), ref.Length)
		for at := from; at < to && ctx.Err() == nil && inTime(); at += prefetchQueue {
			bringIn(f, at, min(at+prefetchQueue, to))
			p.step()
		}
		_ = f.Close() // it was only read
	}
}

// bringIn returns when the disk has read a part of a file. Hints return at once: without the wait a store would
// fill the disk's queue, however long it rests between them.
func bringIn(f vfs.File, from, to int64) {
	for at := from; at < to; at += prefetchStep {
		_ = f.Prefetch(at, min(prefetchStep, to-at)) // a hint
	}
	var last [1]byte
	_, _ = f.ReadAt(last[:], to-1) // what fails here fails for a row, too
}
