package testenv

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, calls := &ending{TB: t}, 0
		Eventually(e, "the third call", func() bool { calls++; return calls == 3 })
		if e.how != "" || calls != 3 {
			t.Errorf("ended with %q after %d calls", e.how, calls)
		}
		Within(e, time.Minute, "ten rows", func() error { return errors.New("there are 9") })
		if want := "fail: waited 1m0s for ten rows: there are 9"; e.how != want {
			t.Errorf("got %q, want %q", e.how, want)
		}
	})
}
