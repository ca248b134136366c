package driver

import (
	"cmp"
	"slices"
)

// A step is what a subtask reads between two checkpoints, under the options max_files and max_bytes. It has whole
// files, so that a micro-batch of PySpark does. The reader's mu guards it.
type step struct {
	maxFiles, maxBytes int64 // 0: no limit

	files, bytes int64
	open         *split // whose end has not been handed out yet
	full         bool   // a file waits for the next step
}

func (s *step) isLimited() bool { return s.maxFiles > 0 || s.maxBytes > 0 }

// takes reports whether a chunk belongs to the step, and counts its file if so. The first file always does.
func (s *step) takes(c *chunk) bool {
	switch {
	case !s.isLimited() || c.last: // which has no records, so an empty file does not count
		s.open = nil
		return true
	case c.split == s.open:
		return true
	}
	files, bytes := s.files+1, s.bytes+max(0, c.split.size-c.split.next)
	s.full = s.files > 0 && (s.maxFiles > 0 && files > s.maxFiles || s.maxBytes > 0 && bytes > s.maxBytes)
	if !s.full {
		s.files, s.bytes, s.open = files, bytes, c.split
	}
	return !s.full
}

// endStep begins the next one. The caller holds mu.
func (r *reader) endStep() {
	if r.step.full {
		r.env.Wake()
	}
	r.step.files, r.step.bytes, r.step.full = 0, 0, false
}

// oldestFirst orders the waiting files of a reader with a limit, so that its steps follow the order of their arrival.
// The caller holds mu.
func (r *reader) oldestFirst() {
	if r.step.isLimited() {
		slices.SortStableFunc(r.todo, func(a, b task) int { return cmp.Compare(a.split.stamp.mod, b.split.stamp.mod) })
	}
}

// Within implements spi.Transactor.
func (r *reader) Within() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.step.open != nil && !r.step.open.gone
}
