package bench

import (
	"testing"
	"time"
)

// A gap counts where it ends, beyond what the input had, and for the key that it is of: all of one that moves.
func TestWorstGaps(t *testing.T) {
	at := func(key int64, ms int, node, since int64) probe {
		return probe{Key: key, At: int64(time.Duration(ms) * time.Millisecond), Node: node, Since: since}
	}
	rows := []probe{at(1, 0, 7, 1), at(1, 500, 7, 1), at(2, 500, 7, 1), at(3, 500, 7, 1), at(1, 600, 7, 1), at(3, 560, 7, 2), at(3, 760, 7, 2), at(2, 800, 8, 2), at(1, 5000, 7, 1)}
	if got, want := worstGaps(rows, time.UnixMilli(550), time.UnixMilli(900)), (gaps{moved: 290, near: 190, other: 90, moves: 2, late: 40 * time.Millisecond}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestEachOnce(t *testing.T) {
	for _, tt := range []struct {
		nth  []int64
		fine bool
	}{{[]int64{2, 1, 3}, true}, {[]int64{1, 3}, false}, {[]int64{1, 2, 2}, false}, {[]int64{2}, false}} {
		rows := []probe{{Key: 9, Nth: 1}}
		for _, n := range tt.nth {
			rows = append(rows, probe{Key: 1, Nth: n})
		}
		if err := eachOnce(rows); (err == nil) != tt.fine {
			t.Errorf("rows %d: %v", tt.nth, err)
		}
	}
}
