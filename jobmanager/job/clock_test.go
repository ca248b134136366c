package job

import (
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
)

// No checkpoint completes with two values of a running clock, and the next one has the later value.
func TestPartsMustHaveTheClockOfTheirEpoch(t *testing.T) {
	for part, accepted := range map[dataflow.Clock]bool{
		{Micros: 2000}: true, {Micros: 1000, Final: true}: true, {Micros: 3000}: false, {Micros: 1000}: false,
	} {
		c := jobClock{latest: 2000, triggered: dataflow.Clock{Micros: 2000}}
		_, got := c.check(checkpoint.Acked{Part: dataflow.Part{Clock: part}}).(checkpoint.Acked)
		if got != accepted || c.latest != max(2000, part.Micros) {
			t.Errorf("%v: accepted %v, and the next clock is %d", part, got, c.latest)
		}
	}
}
