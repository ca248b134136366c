package driver

import (
	"math"

	"github.com/weirstream/weir/deltalake"
)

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
func (r *reader) weigh(at place) (*weight, error) {
	if r.cfg.most == (weight{}) {
		return nil, nil
	}
	added, err := r.table.Follow(r.ctx, deltalake.Cursor{Version: at.Version, Table: at.Table}, deltalake.FollowOptions{MaxFiles: math.MaxInt, ByCommit: true, OnChange: deltalake.AppendsOnly})
	if err != nil {
		return nil, err
	}
	w := &weight{files: 1}
	if added.Next.Version == at.Version+1 { // else they are those of a later one
		w.files = max(1, int64(len(added.Files)))
		for _, f := range added.Files {
			w.bytes += f.Size
		}
	}
	return w, nil
}

// NeedsCheckpoint implements spi.Idler. Snapshot begins a new step, which has no effect while this one is empty.
func (r *reader) NeedsCheckpoint() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.step != step{}
}
