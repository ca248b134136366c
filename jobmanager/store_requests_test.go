package jobmanager

import (
	"math"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/control"
)

// The measured cost forgets a busy time after two windows, and the sums do not.
func TestMeasuredCost(t *testing.T) {
	var m requestMeter
	now := time.Unix(1e9, 0)
	if m.add(control.Report{StoreWrites: 7}, now); m.read(now.Add(time.Second)).Dollars != nil {
		t.Error("one second was extrapolated to a month")
	}
	for _, phase := range []struct {
		eachMinute control.Report
		dollars    float64
	}{{control.Report{StoreWrites: 100}, 21.6}, {control.Report{StoreReads: 100}, 1.728}} {
		for range 20 {
			now = now.Add(time.Minute)
			m.add(phase.eachMinute, now)
		}
		if got := *m.read(now).Dollars; math.Abs(got-phase.dollars) > 1e-9 {
			t.Errorf("got $%v a month, want $%v", got, phase.dollars)
		}
	}
	if got := m.read(now); got.Writes != 2007 || got.Reads != 2000 {
		t.Errorf("the sums are %+v", got)
	}
}
