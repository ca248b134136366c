package kernel

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file merges the frozen tables of a runner (freeze.go) into one sequence of rows, in the order of the store.

// frozenRows is the spi.Frozen of a runner.
type frozenRows struct {
	runs  []*run
	drops []spi.Span
	done  func(err error)
}

func (f *frozenRows) Drops() []spi.Span { return f.drops }

// A section is one state's share of the rows of every group.
type section struct {
	r     *run
	index bool // the timer index of r, not its rows
	id    dataflow.StateID
}

// sections returns what makes up a group, in the order of row keys.
func (f *frozenRows) sections() []section {
	var out []section
	for _, r := range f.runs {
		out = append(out, section{r, false, r.id})
		if r.lay.timed {
			out = append(out, section{r, true, r.timerID})
		}
	}
	slices.SortStableFunc(out, func(a, b section) int {
		if a.id != b.id {
			return cmp.Compare(a.id, b.id)
		}
		return cmp.Compare(a.r.pane, b.r.pane)
	})
	return out
}

// Rows implements spi.Frozen.
func (f *frozenRows) Rows(yield func(key, value []byte) bool) error {
	defer func() {
		for _, r := range f.runs {
			r.release()
		}
	}()
	for _, r := range f.runs {
		r.sort()
	}
	sections := f.sections()
	for {
		g := -1
		for _, r := range f.runs {
			if n := r.group(); n >= 0 && (g < 0 || n < g) {
				g = n
			}
		}
		if g < 0 {
			return nil
		}
		more, err := f.emitGroup(g, sections, yield)
		if err != nil || !more {
			return err
		}
	}
}

// emitGroup yields the rows of group g.
func (f *frozenRows) emitGroup(g int, sections []section, yield func(k, v []byte) bool) (more bool, err error) {
	for _, r := range f.runs {
		r.rows, r.due = r.rows[:0], r.due[:0]
		if r.lay.timed && r.group() == g {
			if err := r.prepare(g); err != nil {
				return false, err
			}
		}
	}
	for _, s := range sections {
		switch {
		case s.index:
			more = s.r.emitIndex(g, yield)
		case s.r.lay.timed:
			more = s.r.emitPrepared(g, yield)
		case s.r.group() == g:
			more, err = s.r.emit(g, yield)
		default:
			more = true
		}
		if err != nil || !more {
			return false, err
		}
	}
	return true, nil
}

func (f *frozenRows) Done(err error) { f.done(err) }
