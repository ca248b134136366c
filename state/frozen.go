package state

import (
	"bytes"
	"iter"
	"slices"

	"github.com/weirstream/weir/stream/spi"
)

// This file merges the frozen rows of several operators into one stream in key order, so that an epoch becomes one
// sorted file. Each spi.Frozen yields its own rows sorted, and no two of them share a key, so the merge has no
// duplicates to resolve.
//
// A Frozen pushes its rows into a callback, while a merge must pull them. iter.Pull converts one into the other, at the
// price of a coroutine switch for each value. That would cost more than writing a row, so rows cross in chunks.

// mergeFrozen yields the rows of all frozen in key order. A nil value is a deletion. The slices are valid only during
// the call of yield.
func mergeFrozen(frozen []spi.Frozen, yield func(key, value []byte) bool) error {
	switch len(frozen) {
	case 0:
		return nil
	case 1:
		return frozen[0].Rows(yield)
	}
	errs := make([]error, len(frozen))
	var heads []*frozenHead
	for i, f := range frozen {
		next, stop := iter.Pull(chunks(f, &errs[i]))
		defer stop()
		h := &frozenHead{next: next}
		if h.advance() {
			heads = append(heads, h)
		} else if errs[i] != nil {
			return errs[i]
		}
	}
	for len(heads) > 0 {
		// There is one head for each operator of a subtask, which is too few for a heap to pay off.
		first := 0
		for i := 1; i < len(heads); i++ {
			if bytes.Compare(heads[i].key, heads[first].key) < 0 {
				first = i
			}
		}
		h := heads[first]
		if !yield(h.key, h.value) {
			return nil
		}
		if !h.advance() {
			heads = slices.Delete(heads, first, first+1)
			// The input may have ended because it failed.
			for _, err := range errs {
				if err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// A chunk holds copies of consecutive rows.
type chunk struct {
	buf  []byte
	rows []chunkRow
}

// A chunkRow has the offsets in chunk.buf at which a row's key and value end. A row begins where the previous one ends.
type chunkRow struct {
	key, end int
	deleted  bool
}

const (
	chunkRows  = 512
	chunkBytes = 64 << 10
)

// chunks yields the rows of f in chunks, each of which is valid until the next. It stores f's error in *failed.
func chunks(f spi.Frozen, failed *error) iter.Seq[*chunk] {
	return func(yield func(*chunk) bool) {
		c, more := &chunk{}, true
		err := f.Rows(func(key, value []byte) bool {
			c.buf = append(append(c.buf, key...), value...)
			c.rows = append(c.rows, chunkRow{len(c.buf) - len(value), len(c.buf), value == nil})
			if len(c.rows) >= chunkRows || len(c.buf) >= chunkBytes {
				more = yield(c)
				c.buf, c.rows = c.buf[:0], c.rows[:0]
			}
			return more
		})
		*failed = err
		if err == nil && more && len(c.rows) > 0 {
			yield(c)
		}
	}
}

// A frozenHead is the current row of one input of the merge.
type frozenHead struct {
	next       func() (*chunk, bool)
	c          *chunk
	at         int // index of the next row in c
	key, value []byte
}

// advance moves to the next row, and reports whether there is one.
func (h *frozenHead) advance() bool {
	if h.c == nil || h.at == len(h.c.rows) {
		var ok bool
		if h.c, ok = h.next(); !ok {
			return false
		}
		h.at = 0
	}
	from, r := 0, h.c.rows[h.at]
	if h.at > 0 {
		from = h.c.rows[h.at-1].end
	}
	h.key, h.value = h.c.buf[from:r.key:r.key], h.c.buf[r.key:r.end:r.end]
	if r.deleted {
		h.value = nil
	}
	h.at++
	return true
}
