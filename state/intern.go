package state

import (
	"runtime"
	"sync/atomic"
)

// Pebble keeps one copy of each text in the properties of files, in maps of a sync.Pool. One
// of them says how well the file was compressed and is another for nearly every file, so that
// a steady stream would grow for ever, with each checkpoint. A pool forgets what was not used
// between two collections.

// filesPerInternPurge is how many files' texts may be kept, some 100 bytes each on two processors.
const filesPerInternPurge = 20_000

var filesWritten atomic.Int64

func countFile() {
	if filesWritten.Add(1)%filesPerInternPurge == 0 {
		go purgeInternedStrings()
	}
}

func purgeInternedStrings() {
	runtime.GC()
	runtime.GC()
}
