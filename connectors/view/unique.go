package view

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/stream"
)

// newestOfKey is byKey for a query whose state expires, which may give a key a new row without retracting the old one.
// A retraction may also just be behind the new row, so the older rows of a key are removed only at the barrier.
type newestOfKey struct{ byKey }

// Process implements stream.KeyedProcessor.
func (m *newestOfKey) Process(keys stream.Keys[keyRows, Edit], input int, changes []change) error {
	err := m.byKey.Process(keys, input, changes)
	for i := range changes {
		if a := keys.Read(i); a != nil && len(a.More) > 0 {
			keys.Hold()
		}
	}
	return err
}

// A StoredRow is a row that the table has, and that nothing retracts.
type StoredRow struct {
	Key string
	ID  RowID
}

// ProcessRight makes each stored row the oldest of its key.
func (m *newestOfKey) ProcessRight(keys stream.Keys[keyRows, Edit], rows []StoredRow) error {
	for i, r := range rows {
		a := keys.Change(i)
		if a.First != (placed{}) {
			a.More = slices.Concat([]placed{a.First}, a.More)
			keys.Hold()
		}
		a.First = placed{ID: r.ID}
	}
	return nil
}

// Release implements stream.KeyedProcessor.
func (m *newestOfKey) Release(keys stream.Keys[keyRows, Edit]) error {
	for i := range keys.Len() {
		a := keys.Change(i)
		for len(a.More) > 0 {
			m.remove(keys, strings.Clone(stream.KeyOf[string](keys.Scope())), a.take(0))
		}
		if a.First == (placed{}) {
			keys.Drop()
		}
	}
	return nil
}
