// Package state stores the keyed state of one subtask in Pebble. It is the counterpart of Flink's RocksDB state backend
// with incremental checkpoints. Keys and values are opaque bytes, and each pair is called a row.
//
// A Store owns one contiguous range of key groups. Rows sort by key group first, so a rescale assigns files and key
// bounds to the new subtasks and never rehashes a row.
//
// Nothing passes through Pebble's write-ahead log or memtable. Operators keep changed rows in their own memory and
// freeze them at a barrier. WriteEpoch writes those rows to one sorted file (an SST), which Pebble ingests as an
// external file. The same file is uploaded for the checkpoint. Restore ingests such files again, oldest first. A file
// that is not on the local disk yet is read from the object store until it has been downloaded.
//
// The package uses these terms:
//
//	epoch       the id of a checkpoint
//	epoch file  a sorted file with the rows of one epoch, or several such files merged; its FileRef.Level is -1
//	table       a sorted file that one of Pebble's compactions wrote
//	chain       the ordered list of files that restores the store, and that a checkpoint lists
//	drop        a range tombstone, which hides the rows of older files
//	rebase      replacing the chain by the files that Pebble currently has
//	handover    the live move of a job to a new attempt, for a rescale, an upgrade or a drain
//
// Its files are:
//
//	store.go         the Store, its options, Open and Close
//	shared.go        the caches and limits that all stores of a worker share
//	scheduler.go     which store may run a compaction
//	read.go          Load and Scan
//	cursor.go        the Pebble iterators that Load reuses
//	filter.go        the Bloom filter that answers for absent rows
//	filter_build.go  when and how that filter is rebuilt
//	presence.go      which states have rows in which key groups
//	write.go         WriteEpoch
//	frozen.go        merging the frozen rows of several operators
//	sst.go           writing, naming and checksumming sorted files
//	keys.go          key bounds and spans
//	chain.go         Files, Uploaded and SetComplete, and the removal of obsolete files
//	merge.go         shortening the chain by merging epoch files
//	rebase.go        shortening the chain by a rebase
//	restore.go       Restore, with its downloads and verification
//	backing.go       the bytes of one file, from the local disk or the object store
//	storage.go       the adapter through which Pebble reads those bytes
//	fetch.go         downloading files before there is a store
//	handover.go      what the old and the new store do during a handover
//	premerge.go      merging small restored files before Pebble gets them
//	snapshot.go      reading a checkpoint's rows without a store
//	sorter.go        writing files from unsorted rows
//	pebblefs.go      the file system that Pebble sees, with nosync.go
//	readahead.go     a limit on Pebble's read buffers for epoch files
//	intern.go        a workaround for a memory leak in Pebble
//
// Concurrency: Load, Scan, ScanErr and Empty are called only on the subtask's turn. All other methods may run
// concurrently with those, on one other goroutine at a time, unless their comments allow more. A Shared is safe for
// concurrent use.
//
// Durability: none of its own. No file is synced. After a crash the subtask restores the last complete checkpoint, and
// checksums decide which local files it can reuse. docs/internals/format/rows.md specifies rows and files.
package state
