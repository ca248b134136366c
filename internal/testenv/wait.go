package testenv

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// Patience is how long Eventually waits. It is long because the machine may be busy, and only a failing test uses it up.
const Patience = 2 * time.Minute

// Eventually waits until holds returns true, and fails the test after Patience. what completes "waiting for ...".
func Eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	Within(t, Patience, what, func() error {
		if !holds() {
			return errors.New("the condition does not hold")
		}
		return nil
	})
}

// Within waits until check returns nil, and fails the test with its last error after limit. check runs on the caller's
// goroutine, so it may fail the test itself. The pauses grow to 50 ms, and a slow check gets a pause of its own length
// up to a second, so that polling leaves the processor to what is being waited for.
func Within(t testing.TB, limit time.Duration, what string, check func() error) {
	t.Helper()
	wall := clock.Wall()
	start := wall.Now()
	for {
		before := wall.Now()
		err := check()
		if err == nil {
			return
		}
		if before.Sub(start) > limit {
			t.Fatalf("waited %v for %s: %v", limit, what, err)
			return
		}
		pause := max(time.Millisecond, min(before.Sub(start)/8, 50*time.Millisecond), min(wall.Now().Sub(before), time.Second))
		_ = clock.Sleep(context.Background(), wall, pause) // cleanups wait too, after the test's context has ended
	}
}
