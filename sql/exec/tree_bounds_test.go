package exec

import (
	"bytes"
	"testing"
)

// Inner pages lose the bytes of retracted rows, and still lead to all others.
func TestResetBounds(t *testing.T) {
	pages := map[int64]page{}
	inner := func(firstChild int64, keys ...string) (p page) {
		for i, key := range keys {
			p = p.insert(i, counterBytes, []byte(key))
			setCounter(p.entry(i), 0, firstChild+int64(i))
		}
		return p
	}
	rows := []string{"anna", "carl", "emil", "gina"}
	for i, row := range rows {
		pages[int64(i+3)] = page(nil).insert(0, contenderBytes, []byte(row))
	}
	pages[1], pages[2] = inner(3, "", "b-gone"), inner(5, "d-gone", "f-gone")
	old := inner(1, "", "d-gone")
	s := StoredTrees{
		Widths: []int{counterBytes},
		Read:   func(id int64) ([]byte, error) { return pages[id], nil },
		Write:  func(id int64, entries []byte) { pages[id] = entries },
	}
	if _, err := s.ResetBounds(old, 2); err == nil {
		t.Error("a wrong width was accepted")
	}
	s.Widths = []int{contenderBytes}
	root, err := s.ResetBounds(old, 2)
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range rows {
		p := page(root)
		for range 2 {
			if bytes.Contains(p, []byte("gone")) {
				t.Errorf("an inner page is %q", p)
			}
			p = pages[childAt(p, new(forest).route(p, []byte(row)))]
		}
		if _, found := p.search(0, contenderBytes, []byte(row)); !found {
			t.Errorf("%s is not found", row)
		}
	}
}
