package actors

import (
	"testing"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// A write of a second lets others in all the time, unless they take so much that it would not end.
func TestPoliteness(t *testing.T) {
	for _, tt := range []struct {
		name   string
		others time.Duration // take at each yield
		yields int           // at least
	}{
		{"turns are short", 10 * time.Microsecond, 3000},
		{"turns never end", 4 * time.Millisecond, 100},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, yields := clock.NewFake(time.Unix(0, 0)), 0
			p := &yielder{clock: c, sliceStart: c.Monotonic(), yield: func() { yields++; c.Advance(tt.others) }}
			for range 200_000 {
				c.Advance(5 * time.Microsecond)
				p.countRow()
			}
			if took := c.Now().Sub(time.Unix(0, 0)); yields < tt.yields || took > 1550*time.Millisecond {
				t.Errorf("%d yields in %v, want %d at least in 1.5 s", yields, took, tt.yields)
			}
		})
	}
}
