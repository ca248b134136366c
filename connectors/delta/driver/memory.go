package driver

import (
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/jobmem"
)

// The memory of a sink with a key, which grows with the changes of a checkpoint.
var (
	heldChanges = jobmem.Use{
		What: "the changed rows since the last checkpoint",
		Cure: "Shorten the checkpoint interval or write a materialized view",
	}
	mergedChanges = jobmem.Use{
		What: "the rows that one commit merges into its table",
		Cure: "A restart repeats this commit. Start from before it with a shorter checkpoint interval",
	}
)

// keyBytes is about what a row costs in the maps that find it by its key.
const keyBytes = 128

// mergeBytes estimates the memory for merging rows. They are copied to choose the winners, and again by the merge.
func mergeBytes(rows *deltalake.Batch) int64 { return 3*rows.Bytes() + keyBytes*int64(rows.Len) }

// fitMemory counts the row groups of the open files, and closes the largest file if memory is short.
func (f *filer) fitMemory() {
	var bytes int64
	for _, p := range f.open {
		bytes += p.file.Buffered()
		if p.tail != nil {
			bytes += p.tail.Buffered()
		}
	}
	if f.memory.Report(bytes) {
		f.closeFile(f.largest())
	}
}

// fitMemory counts the rows that wait for their partition's file, and hands some on if they are too many.
func (w *writer) fitMemory() {
	waiting := w.split.waiting()
	if w.memory.Report(waiting) || waiting > w.cfg.buffer {
		w.spill(waiting-min(waiting, w.cfg.buffer)/2, command{tail: w.wantsTail()})
	}
}
