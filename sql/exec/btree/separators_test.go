package btree

import (
	"bytes"
	"testing"
)

// Inner pages lose the bytes of retracted rows, and still lead to all others.
func TestResetBounds(t *testing.T) {
	const payloadBytes = CounterBytes + 4 // as in a top-n
	pages := map[int64]Page{}
	inner := func(firstChild int64, keys ...string) (p Page) {
		for i, key := range keys {
			p = p.insert(i, CounterBytes, []byte(key))
			SetCounter(p.Entry(i), 0, firstChild+int64(i))
		}
		return p
	}
	rows := []string{"anna", "carl", "emil", "gina"}
	for i, row := range rows {
		pages[int64(i+3)] = Page(nil).insert(0, payloadBytes, []byte(row))
	}
	pages[1], pages[2] = inner(3, "", "b-gone"), inner(5, "d-gone", "f-gone")
	old := inner(1, "", "d-gone")
	s := StoredTrees{
		Widths: []int{CounterBytes},
		Read:   func(id int64) ([]byte, error) { return pages[id], nil },
		Write:  func(id int64, entries []byte) { pages[id] = entries },
	}
	if _, err := s.ResetBounds(old, 2); err == nil {
		t.Error("a wrong width was accepted")
	}
	s.Widths = []int{payloadBytes}
	root, err := s.ResetBounds(old, 2)
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range rows {
		p := Page(root)
		for range 2 {
			if bytes.Contains(p, []byte("gone")) {
				t.Errorf("an inner page is %q", p)
			}
			p = pages[childAt(p, new(Forest).childIndex(p, []byte(row)))]
		}
		if _, found := p.search(0, payloadBytes, []byte(row)); !found {
			t.Errorf("%s is not found", row)
		}
	}
}
