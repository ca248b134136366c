package state

import (
	"runtime"
	"sync/atomic"
)

// This file works around a slow memory leak in Pebble. Pebble interns the strings in the properties of every file that
// it opens, in maps that a sync.Pool holds. One of those strings has the file's compression statistics, and differs for
// nearly every file, so the maps grow with each checkpoint. A pool drops only what goes unused between two garbage
// collections, which does not happen in a busy job. The process therefore forces two collections in a row now and then,
// which bounds the leak and affects no state.

// filesPerInternPurge is the number of files between two purges. A file leaks about 100 bytes on two processors.
const filesPerInternPurge = 20_000

// filesWritten counts the sorted files of the whole process.
var filesWritten atomic.Int64

// countFile is called for each new sorted file, and starts a purge when one is due.
func countFile() {
	if filesWritten.Add(1)%filesPerInternPurge == 0 {
		go purgeInternedStrings()
	}
}

// purgeInternedStrings empties Pebble's pool. The first collection moves the pool's contents to its victim cache, and
// the second one frees them.
func purgeInternedStrings() {
	runtime.GC()
	runtime.GC()
}
