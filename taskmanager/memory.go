package taskmanager

import (
	"path/filepath"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/jobmem"
)

// spillFolder has the temporary folders of all jobs, in Options.Dir. No job has that id.
const spillFolder = ".spill"

// newPool also removes what the jobs of former processes have spilled. Unlike their state, it is never used again.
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

func (a *attempt) openAccount() {
	a.memory = a.m.memory.Open(func(err error) { a.inbox.Put(classifyFailure(dataflow.SubtaskID{}, err, false)) })
	a.memory.Warn = func(text string) {
		a.log.Warn("the job is beyond its memory limit, and may fail if the node runs short", "reason", text)
	}
}

// cacheBudget returns actors.Options.MemoryBudget. The caches of a job get half of its limit, and down to a quarter as
// its pinned memory grows.
func (a *attempt) cacheBudget() func() int64 {
	keyed := int64(max(a.deploy.Keyed(), 1))
	return func() int64 {
		own := max(a.memory.Room()/2, a.m.opts.Memory.Job/4)
		return min(a.m.typedCache(), max(own/keyed, minTypedCache))
	}
}
