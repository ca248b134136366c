package partition

import "testing"

// The active segment is closed once it is older than segment.ms, and an empty one never is.
func TestRollByAge(t *testing.T) {
	l, err := Open("", 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := l.write(marker(1, 0, true, 100), 100, 0); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		now      int64
		segments int
	}{{149, 1}, {150, 2}, {900, 2}} {
		if err := l.RollIfOld(tt.now, 50, -1); err != nil || len(l.mu.segments) != tt.segments {
			t.Errorf("at %d there are %d segments, want %d: %v", tt.now, len(l.mu.segments), tt.segments, err)
		}
	}
}
