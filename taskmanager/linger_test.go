package taskmanager

import (
	"testing"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// Sources linger only around a handover, and only while threads wait for a processor and shortly after.
func TestLingerPolicy(t *testing.T) {
	c, crowded, told := clock.NewFake(time.Unix(0, 0)), true, time.Duration(0)
	o := &Options{Clock: c, CPUContended: func() bool { return crowded }, OnHandover: func(d time.Duration) { told = d }}
	var th lingerPolicy
	want := func(gathers bool, when string) {
		t.Helper()
		if th.shouldLinger(o) != gathers {
			t.Errorf("%s: rows gather: %v", when, !gathers)
		}
	}
	want(false, "without a handover")
	if th.openWindow(o); told != handoverWindow {
		t.Errorf("the process was told of %v", told)
	}
	want(true, "at one")
	crowded = false
	if want(true, "just after threads waited"); th.cpuContended(o) {
		t.Error("threads are said to wait still")
	}
	c.Advance(lingerFor)
	want(false, "with a processor to spare")
	crowded = true
	c.Advance(handoverWindow)
	want(false, "a minute later")
	o = &Options{Clock: c}
	th.openWindow(o)
	want(false, "where nothing is known of processors")
}
