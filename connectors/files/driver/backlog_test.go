package driver

import (
	"testing"
	"time"

	"github.com/weirstream/weir/actors/subtask"
)

var _, _ subtask.TimeHolder = (*reader)(nil), (*refused)(nil)

// handOut takes some rows, one by one.
func (w watcher) handOut(rows int) {
	for b := new(lines); len(b.Values) < rows; {
		if _, n, err := w.r.Poll(b, 1, nil); err != nil {
			w.t.Fatal(err)
		} else if n == 0 {
			w.await()
		}
	}
}

func (w watcher) wantHold(want bool, when string) {
	w.t.Helper()
	if got := w.r.HoldsTime(); got != want {
		w.t.Errorf("%s: it holds time: %v", when, got)
	}
}

func TestBacklogHoldsTime(t *testing.T) {
	s, dir := newStage(t), t.TempDir()
	rested(t, dir+"/a", "1\n2\n")
	rested(t, dir+"/b", "3\n4\n{}")
	env := s.envAt("local", dir)
	w := s.watch(env, nil)
	w.handOut(3)
	w.wantHold(true, "within the last file")
	w = s.watch(env, w.r.Snapshot())
	w.wantHold(true, "after a restore")
	w.after(0)
	w.wantHold(true, "before a last line without a line end")
	w.after(uploaded)
	w.wantHold(false, "at the end")
	for i := range 3 { // a writer with a buffer always leaves half a line, for which only the first visit waits
		grow(t, dir+"/a", "5\n6\n7")
		w.clock.Advance(time.Second)
		w.handOut(1)
		w.wantHold(true, "within appended lines")
		w.after(0)
		w.wantHold(i == 0, "behind them")
	}
}

// The subtask that has read its share of some new files waits until the others have found theirs.
func TestNewFilesHoldTimeForOtherSubtasks(t *testing.T) {
	s, dir := newStage(t), t.TempDir()
	w := s.watch(s.env(0, 2, "path", dir), nil)
	w.after(0)
	for _, name := range []string{"a", "b"} { // one for each subtask
		rested(t, dir+"/"+name, "1\n")
	}
	pause := w.r.nextPause()
	if at := w.clock.Now().Add(pause); at.Nanosecond() != 0 {
		t.Errorf("it lists at %v, which depends on its start", at)
	}
	if got := w.after(pause); got != "1" {
		t.Fatalf("got %q", got)
	}
	w.wantHold(true, "just after the listing")
	w.after(time.Second / 2)
	w.wantHold(false, "before the next one")
}
