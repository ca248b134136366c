package kernel

import "testing"

// Whether it is worth to look ahead follows from many rows, however few come at a time.
func TestWorthOfLookingAhead(t *testing.T) {
	var m misses
	for _, c := range []struct {
		what                  string
		batches, rows, missed int
		want                  bool
	}{
		{"one small batch misses", 1, 4, 3, false},
		{"many do", loadMisses, 4, 3, true},
		{"some have only keys that are there", 8, 4, 0, true},
		{"a large one has", 1, 2 * loadMisses * loadWorth, 0, false},
		{"few of many rows miss", 10 * loadMisses, 2 * loadWorth, 1, false},
	} {
		for range c.batches {
			m.keys = make([][]byte, c.missed)
			m.count(c.rows)
		}
		if m.worth != c.want {
			t.Errorf("%s: worth is %v", c.what, m.worth)
		}
	}
}
