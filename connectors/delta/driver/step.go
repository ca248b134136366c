package driver

import "github.com/weirstream/weir/deltalake"

// A weight is what rows count as against the limits of a step. The rows of one data file, or of one
// version's changes, point to the same one.
type weight struct{ files, bytes int64 }

// A step is what a subtask reads between two checkpoints.
type step struct {
	weight
	last *weight // of the rows that were handed out last
	full bool    // rows wait for the next one
}

// takes reports whether rows belong to the step, and counts them if so. The first always do.
func (s *step) takes(w *weight, most weight) bool {
	if w == nil || w == s.last {
		return true
	}
	sum := weight{s.files + w.files, s.bytes + w.bytes}
	if s.full = s.last != nil && (most.files > 0 && sum.files > most.files || most.bytes > 0 && sum.bytes > most.bytes); !s.full {
		s.weight, s.last = sum, w
	}
	return !s.full
}

// weigh returns what the changes of a version count as: the files that it added, and one at least.
func weigh(c *deltalake.Commits, version int64) *weight {
	added, _ := c.Added(version, deltalake.AppendsOnly) // that refuses nothing
	w := &weight{files: max(1, int64(len(added)))}
	for _, f := range added {
		w.bytes += f.Size
	}
	return w
}

// NeedsCheckpoint implements spi.Idler. Snapshot ends a step, so it has no side effect only if none has begun.
func (r *reader) NeedsCheckpoint() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.step != step{}
}
