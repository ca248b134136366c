package queries

import (
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// What a newer pack's submission does not say stays as it was.
func TestUnsaid(t *testing.T) {
	old := fsm.Options{Checkpoint: checkpoint.Options{Interval: time.Minute, MinPause: time.Second, Tolerable: 3}, Retain: 7, RetainOnCancel: true, MaxRestarts: 2}
	if got := inheritOptions(fsm.Options{}, old); got != old {
		t.Errorf("nothing said: %+v, want %+v", got, old)
	}
	want := old
	want.Checkpoint.Interval, want.Retain = time.Second, 1
	if got := inheritOptions(fsm.Options{Checkpoint: checkpoint.Options{Interval: time.Second}, Retain: 1}, old); got != want {
		t.Errorf("interval and retention said: %+v, want %+v", got, want)
	}
}
