package streamtest

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A table is the rows of one subtask's state, by key.
type table struct {
	rows   map[string][]byte
	sorted []string // keys, nil when rows were added or deleted since
}

func newTable() *table { return &table{rows: map[string][]byte{}} }

func (t *table) put(key, value []byte) {
	_, had := t.rows[string(key)]
	if value == nil {
		delete(t.rows, string(key))
	} else {
		t.rows[string(key)] = append([]byte{}, value...)
	}
	if had != (value != nil) {
		t.sorted = nil
	}
}

// span returns the keys in [from, to), sorted.
func (t *table) span(from, to []byte) []string {
	if t.sorted == nil {
		t.sorted = slices.Sorted(maps.Keys(t.rows))
	}
	lo, _ := slices.BinarySearch(t.sorted, string(from))
	hi, _ := slices.BinarySearch(t.sorted, string(to))
	return t.sorted[lo:max(lo, hi)]
}

// apply takes a freeze over: its drops, then its rows.
func (t *table) apply(f spi.Frozen) error {
	for _, d := range f.Drops() {
		for _, k := range slices.Clone(t.span(d.From, d.To)) {
			t.put([]byte(k), nil)
		}
	}
	last := ""
	var fault error
	err := f.Rows(func(key, value []byte) bool {
		if last != "" && string(key) <= last {
			fault = fmt.Errorf("streamtest: frozen rows are not sorted: %x comes after %x", key, last)
			return false
		}
		last = string(key)
		t.put(key, value)
		return true
	})
	return errors.Join(err, fault)
}

// clone copies the rows whose key lies in a group for which keep is true.
func (t *table) clone(keep func(key []byte) bool) *table {
	c := newTable()
	for k, v := range t.rows {
		if keep([]byte(k)) {
			c.rows[k] = v
		}
	}
	return c
}

// Load is of spi.Host and subtask.Store.
func (t *table) Load(_ []uint64, keys [][]byte, got func(i int, row []byte) error) error {
	for i, k := range keys {
		if err := got(i, t.rows[string(k)]); err != nil {
			return err
		}
	}
	return nil
}

// Scan is of spi.Host and subtask.Store.
func (t *table) Scan(from, to []byte) iter.Seq2[[]byte, []byte] {
	keys := t.span(from, to)
	return func(yield func([]byte, []byte) bool) {
		for _, k := range keys {
			if v, ok := t.rows[k]; ok && !yield([]byte(k), v) {
				return
			}
		}
	}
}

// ScanErr is of spi.Host and subtask.Store.
func (*table) ScanErr() error { return nil }

// Settled is of spi.Host and subtask.Store.
func (*table) Settled() bool { return true }

// Empty is of spi.Host and subtask.Store.
func (t *table) Empty(id dataflow.StateID, group int) bool {
	from := dataflow.AppendRowPrefix(nil, group, id)
	to := dataflow.AppendRowPrefix(nil, group, id+1)
	return len(t.span(from, to)) == 0
}
