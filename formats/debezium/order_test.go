package debezium

import (
	"fmt"
	"testing"
)

// The same change is the newest of its key, however the reading of two partitions is interleaved.
func TestTheNewestChangeDoesNotDependOnTheReading(t *testing.T) {
	type change struct{ millis, lsn int64 } // without an lsn, it is no event of Debezium
	for _, tt := range []struct {
		name       string
		partitions [2][]change // the second has the newest change
	}{
		{"by time", [2][]change{{{1, 0}, {2, 0}}, {{3, 0}, {4, 0}}}},
		{"a time goes back in the newer partition", [2][]change{{{7, 0}}, {{10, 0}, {5, 0}}}},
		{"by position, against the times", [2][]change{{{8, 1}, {9, 2}}, {{3, 3}}}},
		{"a tombstone has only a time", [2][]change{{{1, 1}, {5, 0}}, {{6, 3}}}},
		{"the tombstone is newer", [2][]change{{{1, 1}, {2, 2}}, {{3, 0}}}},
	} {
		var read func(next [2]int, newest Order, winner [2]int)
		read = func(next [2]int, newest Order, winner [2]int) {
			if next == [2]int{len(tt.partitions[0]), len(tt.partitions[1])} && winner != [2]int{1, next[1] - 1} {
				t.Errorf("%s: the newest is %v", tt.name, winner)
			}
			for p, changes := range tt.partitions {
				if next[p] == len(changes) {
					continue
				}
				c, next, newest, winner := changes[next[p]], next, newest, winner
				var source []byte
				if c.lsn > 0 {
					source = fmt.Appendf(nil, `{"table":"t","ts_ms":1,"lsn":%d}`, c.lsn)
				}
				if newest.Advance(OrderOf(source, fmt.Sprint("in/", p), c.millis*1000)) {
					winner = [2]int{p, next[p]}
				}
				next[p]++
				read(next, newest, winner)
			}
		}
		read([2]int{}, "", [2]int{})
	}
}
