package taskmanager

import (
	"path/filepath"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/jobmem"
)

// This file connects attempts to the memory accounting of package jobmem. Jobs that share a process draw on one pool,
// and each attempt has an account in it. An operator that outgrows the limit spills to disk, or the pool fails an
// attempt so that the process survives. State caches shrink as a job's other memory grows, but never below
// minTypedCache.

// spillFolder is the folder in Options.Dir for the spill files of all jobs. It cannot clash with a job's id.
const spillFolder = ".spill"

// newPool returns the memory pool of the process. It also deletes the spill files of earlier processes, which unlike
// their state files are never used again.
func newPool(o *Options) *jobmem.Pool {
	for _, dir := range o.Former {
		if dir == "" {
			continue
		}
		if err := o.FS.RemoveAll(filepath.Join(dir, spillFolder)); err != nil {
			o.Log.Warn("spilled files were not removed", "err", err)
		}
	}
	return jobmem.NewPool(o.Memory, filepath.Join(o.Dir, spillFolder))
}

// openAccount opens the attempt's memory account. The pool fails the attempt through the callback.
func (a *attempt) openAccount() {
	a.memory = a.m.memory.Open(func(err error) { a.inbox.Put(classifyFailure(dataflow.SubtaskID{}, err, false)) })
	a.memory.Warn = func(text string) {
		a.log.Warn("the job is beyond its memory limit, and may fail if the node runs short", "reason", text)
	}
}

// cacheBudget returns actors.Options.MemoryBudget, the cache size of each keyed subtask. Together, the caches of a job
// get half of its limit, and down to a quarter as the memory that it cannot release grows.
func (a *attempt) cacheBudget() func() int64 {
	keyed := int64(max(a.deploy.Keyed(), 1))
	return func() int64 {
		own := max(a.memory.Room()/2, a.m.opts.Memory.Job/4)
		return min(a.m.typedCache(), max(own/keyed, minTypedCache))
	}
}
