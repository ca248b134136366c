package taskmanager

import (
	"testing"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// Rows gather only around a handover, and only while threads wait for a processor and shortly after.
func TestThrift(t *testing.T) {
	c, crowded, told := clock.NewFake(time.Unix(0, 0)), true, time.Duration(0)
	o := &Options{Clock: c, Crowded: func() bool { return crowded }, Scarce: func(d time.Duration) { told = d }}
	var th thrift
	want := func(gathers bool, when string) {
		t.Helper()
		if th.gathers(o) != gathers {
			t.Errorf("%s: rows gather: %v", when, !gathers)
		}
	}
	want(false, "without a handover")
	if th.begin(o); told != thriftFor {
		t.Errorf("the process was told of %v", told)
	}
	want(true, "at one")
	crowded = false
	if want(true, "just after threads waited"); th.crowded(o) {
		t.Error("threads are said to wait still")
	}
	c.Advance(gatherFor)
	want(false, "with a processor to spare")
	crowded = true
	c.Advance(thriftFor)
	want(false, "a minute later")
	o = &Options{Clock: c}
	th.begin(o)
	want(false, "where nothing is known of processors")
}
